/** Calls `task` with 0 to `count` - 1, in this order, `most` of them at a time. */
export async function someAtOnce(
  most: number,
  count: number,
  task: (i: number) => Promise<void>,
): Promise<void> {
  let next = 0
  const worker = async (): Promise<void> => {
    for (let i = next++; i < count; i = next++) await task(i)
  }
  await Promise.all(Array.from({ length: most }, worker))
}
