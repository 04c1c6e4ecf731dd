import { say } from '../../src/cli/output.ts'
import type { BenchSession } from './bench-session.ts'
import { BenchUsers } from './bench-users.ts'
import { payload } from './payload.ts'
import { someAtOnce } from './some-at-once.ts'

/** Of all people together, unless they are more. */
const topics = 900
const bodyBytes = 200
const inflight = 256
const sayEvery = 100_000

/** People who write in topics of their own, in all partitions. So the entries in the log are many and small, as in real use. */
export class ManyChats {
  readonly #people: number
  readonly #users: BenchUsers
  readonly #topics: string[][] = []
  readonly #sessions: BenchSession[] = []
  #sent = 0

  constructor(urls: readonly string[], people = 30) {
    this.#people = people
    this.#users = new BenchUsers(urls, people)
  }

  /** To the first so many nodes. */
  async connect(nodes: number): Promise<void> {
    for (let user = 0; user < this.#people; user++) {
      const session = await this.#users.connect(user % nodes, user)
      this.#sessions.push(session)
      this.#topics[user] ??= await Promise.all(
        Array.from({ length: Math.ceil(topics / this.#people) }, () => session.newTopic()),
      )
    }
  }

  /** In the next topic. Rejects with Refused. */
  async publish(): Promise<void> {
    const n = this.#sent++
    const user = n % this.#people
    const own = this.#topics[user]!
    const topic = own[Math.floor(n / this.#people) % own.length]!
    await this.#sessions[user]!.publish(topic, payload(n, bodyBytes))
  }

  /** Publishes so many messages as fast as they are taken. */
  fill(messages: number): Promise<void> {
    return someAtOnce(inflight, messages, (n) => {
      if (n % sayEvery === 0) say(`    ${n} of ${messages} messages`)
      return this.publish()
    })
  }

  close(): void {
    for (const session of this.#sessions.splice(0)) session.destroy()
  }
}
