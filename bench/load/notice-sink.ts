import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'

/** What the load needs of a notice (docs/operating/push.md). */
interface Notice {
  /** Missing: it is about a message. */
  readonly what?: string
  readonly topic: string
  readonly seq: number
  readonly badge: number
}

/** Stands for a push service: the webhook of a temporary cluster, in this process. It ends with the process. */
export class NoticeSink {
  readonly #expected = new Map<string, (notice: Notice) => void>()

  /** Resolves with the file for the option `push`. */
  async listen(): Promise<string> {
    const server = createServer((request, response) => void this.#take(request, response))
    await once(server.listen(0, '127.0.0.1').unref(), 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
    const secret = `whsec_${randomBytes(32).toString('base64')}`
    const dir = mkdtempSync(join(tmpdir(), 'flotilla-push-'))
    process.once('exit', () => rmSync(dir, { recursive: true }))
    const file = join(dir, 'push.json')
    writeFileSync(file, JSON.stringify({ webhook: { url, secret } }))
    return file
  }

  async #take(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { data } = (await json(request)) as { data: { user: string; notice: Notice } }
    const { user, notice } = data
    if (notice.what === undefined) this.#expected.get(`${user} ${notice.topic}`)?.(notice)
    response.end()
  }

  /** Resolves with the next notice for `user` about `topic`, by the name that this user knows. */
  next(user: string, topic: string): Promise<Notice> {
    return new Promise((resolve) => this.#expected.set(`${user} ${topic}`, resolve))
  }
}
