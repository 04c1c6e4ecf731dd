import type { ServerResponse } from 'node:http'

/**
 * Lets the requests of each session that polls take a step one after another. Only those wait that still have their connection,
 * so the bounds of connections hold for them, too.
 */
export class SessionLines {
  /** Who waits, in order, for each session of which a request takes the step now. */
  readonly #lines = new Map<string, Set<() => void>>()

  /** Null: the client has hung up before its turn, and `step` was not called. */
  async inTurn<T>(
    sid: string,
    response: ServerResponse,
    step: () => Promise<T>,
  ): Promise<T | null> {
    const line = this.#lines.get(sid)
    if (line === undefined) this.#lines.set(sid, new Set())
    else if (!(await turnIn(line, response))) return null
    try {
      return await step()
    } finally {
      const [next] = this.#lines.get(sid) ?? []
      if (next === undefined) this.#lines.delete(sid)
      else next()
    }
  }
}

function turnIn(line: Set<() => void>, response: ServerResponse): Promise<boolean> {
  return new Promise((resolve) => {
    if (response.destroyed) return resolve(false)
    const end = (hasTurn: boolean): void => {
      line.delete(go)
      response.off('close', leave)
      resolve(hasTurn)
    }
    const [go, leave] = [() => end(true), () => end(false)]
    line.add(go)
    response.once('close', leave)
  })
}
