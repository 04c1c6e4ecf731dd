/** Which nodes a client looks for. */
export interface Discovery {
  /** Nodes of this zone come first. */
  readonly zone?: string
}

/**
 * Asks a node for the best ones, with the scheme of its own address (docs/protocol-extensions.md). Empty if it does
 * not say: it is gone, takes no clients, or its version does not know.
 */
export async function askForBest(
  address: string,
  { zone }: Discovery,
  timeoutMs: number,
): Promise<string[]> {
  const [, scheme = 'ws://', node = address] = /^(wss?:\/\/)(.*)$/.exec(address) ?? []
  try {
    const url = new URL('/route', `${scheme.replace('ws', 'http')}${node}`)
    if (zone !== undefined) url.searchParams.set('zone', zone)
    const answer = await fetch(url, { signal: AbortSignal.timeout(timeoutMs) })
    const { addresses } = (await answer.json()) as { addresses?: unknown }
    if (!Array.isArray(addresses)) return []
    return addresses.filter((it) => typeof it === 'string').map((it) => scheme + it)
  } catch {
    return [] // the client connects to the node itself, and learns there what is wrong
  }
}
