/** Accounts that are asked at the same time: for one message, and for all who wait for theirs. */
const askedAtOnce = 32

/** Works through `items` in their order. One that takes long holds up no other. */
export async function fewAtOnce<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const left = items.values()
  const goOn = async (): Promise<void> => {
    for (const item of left) await work(item)
  }
  await Promise.all(Array.from({ length: Math.min(askedAtOnce, items.length) }, goOn))
}
