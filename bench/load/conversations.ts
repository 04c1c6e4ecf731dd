import { say } from '../../src/cli/output.ts'
import { within } from '../deadline.ts'
import { Refused } from './bench-session.ts'
import type { BenchSession } from './bench-session.ts'
import { BenchUsers } from './bench-users.ts'
import { Latencies } from './latencies.ts'
import { someAtOnce } from './some-at-once.ts'

const outstandingRequests = 64
/** A message whose notes have not all arrived after so long has failed, ms. */
const readWithinMs = 15_000

const message = /^\{"data":\{"topic":"([\w-]+)",.*?"seq":(\d+)/
const note = /^\{"info":\{"topic":"([\w-]+)","from":"[^"]*","what":"(\w+)"(?:,"seq":(\d+))?/

/** One user with one app. */
class Person {
  readonly session: BenchSession
  /** By chat and word. */
  readonly #expected = new Map<string, (seq: number) => void>()

  constructor(session: BenchSession) {
    this.session = session
    session.onData = (frame) => {
      const [, topic, seq] = message.exec(frame.toString('latin1')) ?? []
      this.#expected.get(`${topic} data`)?.(Number(seq))
    }
    session.onInfo = (frame) => {
      const [, topic, what, seq] = note.exec(frame.toString('latin1')) ?? []
      this.#expected.get(`${topic} ${what}`)?.(Number(seq ?? 0))
    }
  }

  /** Resolves with the number in the next message or note from `other`. */
  hears(other: Person, what: 'data' | 'kp' | 'recv' | 'read'): Promise<number> {
    return new Promise((resolve) => this.#expected.set(`${other.session.user} ${what}`, resolve))
  }

  /** Sends a note, and resolves when `other` has it. Rejects with Refused if that has another number. */
  async tells(other: Person, what: 'kp' | 'recv' | 'read', seq?: number): Promise<void> {
    this.session.note(other.session.user, what, seq)
    if ((await other.hears(this, what)) !== (seq ?? 0)) throw new Refused(`other-${what}`)
  }
}

const newTimes = () => ({ deliveries: new Latencies(), receipts: new Latencies() })

/** The two people of a chat. The first one writes next. */
type Chat = readonly [writer: Person, reader: Person]

/**
 * People who talk in chats of two, as the stock apps do it: everybody is attached to `me`, and each message is sent,
 * received and read, and then its reader types the next one. So it takes four requests, three of which are stored.
 *
 * Each note begins when the request before it has arrived. A publish follows no note: a server that lets notes wait for each
 * other would then get its publishes in bursts, which cost less than those of people.
 */
export class Conversations {
  readonly #people: readonly Person[]
  /** Those in which no message is under way. The first has been quiet for longest. */
  readonly #quiet: Chat[]
  #times = newTimes()

  private constructor(people: readonly Person[], chats: Chat[]) {
    this.#people = people
    this.#quiet = chats
  }

  /** Each of `users` begins a chat with the next `contacts`, which must be fewer than half of all. */
  static async begin(
    urls: readonly string[],
    users: number,
    contacts: number,
    accounts = new BenchUsers(urls, users),
  ): Promise<Conversations> {
    const people: Person[] = []
    say(`  ${users} users sign up`)
    await accounts.connectMany(users, (session, i) => {
      people[i] = new Person(session)
      return session.attach('me')
    })
    const chats: Chat[] = []
    say(`  they begin ${users * contacts} chats`)
    await someAtOnce(outstandingRequests, users * contacts, async (n) => {
      const first = people[n % users]!
      const second = people[(n + 1 + Math.floor(n / users)) % users]!
      await first.session.attach(second.session.user)
      await second.session.attach(first.session.user)
      chats[n] = [first, second]
    })
    return new Conversations(people, chats)
  }

  /** One message in the next chat, until its writer sees that an answer is typed. A chat in which that fails is not used again. */
  async publish(body: string): Promise<void> {
    const chat = this.#quiet.shift()
    if (chat === undefined) throw new Refused('all-chats-busy')
    const step = { awaited: '' }
    const what = () =>
      `${step.awaited} in the chat of ${chat[0].session.user} and ${chat[1].session.user}`
    await within(readWithinMs, what, this.#talk(chat, body, step))
    this.#quiet.push([chat[1], chat[0]])
  }

  /** How long messages took from writer to reader since the last call, and how long a receipt took back. */
  takeTimes(): ReturnType<typeof newTimes> {
    const taken = this.#times
    this.#times = newTimes()
    return taken
  }

  close(): void {
    for (const { session } of this.#people) session.destroy()
  }

  /** Keeps in `step` what it waits for: a handover may lose a note, but no message. */
  async #talk([writer, reader]: Chat, body: string, step: { awaited: string }): Promise<void> {
    const began = performance.now()
    const heard = reader.hears(writer, 'data')
    step.awaited = 'the answer to a publish'
    const seq = await writer.session.publish(reader.session.user, body)
    step.awaited = `message ${seq}`
    if ((await heard) !== seq) throw new Refused('other-message')
    const arrived = performance.now()
    this.#times.deliveries.add(arrived - began)
    step.awaited = `the note recv ${seq}`
    await reader.tells(writer, 'recv', seq)
    this.#times.receipts.add(performance.now() - arrived)
    step.awaited = `the note read ${seq}`
    await reader.tells(writer, 'read', seq)
    step.awaited = `typing behind message ${seq}`
    await reader.tells(writer, 'kp')
  }
}
