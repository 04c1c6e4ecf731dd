import type { FlotillaClient, Subscription } from '../../client/client.ts'
import { whyOf } from '../../client/outcome.ts'
import type { CallOutcome } from '../../client/outcome.ts'
import type { Data, Info, Pres } from '../../client/protocol.ts'
import type { Publisher } from '../../client/publisher.ts'
import { textOf } from '../../client/text.ts'
import type { Clock } from '../../ports.ts'
import { Names } from './names.ts'
import { harmless } from '../harmless.ts'

export interface ConversationOptions {
  readonly client: FlotillaClient
  readonly publisher: Publisher
  readonly clock: Clock
  readonly say: (line: string) => void
}

const help = `/new NAME      make a group and enter it
/join TOPIC    enter a group (grp…) or a channel (chn…)
/p2p USER      talk to one person (usr…)
/who           who is in this topic
/history [N]   the last N messages (20)
/find WORDS    messages with these words, in this topic or in all
/leave         leave this topic
/me            who I am
/quit          end
anything else is sent to the topic`

/** The chat of one person: it takes lines and shows what happens. One topic is open at a time. */
export class TerminalChat {
  readonly #client: FlotillaClient
  readonly #publisher: Publisher
  readonly #clock: Clock
  readonly #say: (line: string) => void
  readonly #names = new Names()
  #subscription: Subscription | null = null
  /** Resolves when the group is open that has taken the place of a channel. */
  #moved: Promise<void> = Promise.resolve()
  /** A topic could not be opened, or has ended. Lines that find none open were meant for it. */
  #hasLostTopic = false
  #unsent = 0
  #lastTyping = -Infinity
  readonly #asked = new Set<string>()
  /** Resolves when the last thing that happened is shown. */
  #shown: Promise<void> = Promise.resolve()

  constructor(options: ConversationOptions) {
    this.#client = options.client
    this.#publisher = options.publisher
    this.#clock = options.clock
    this.#say = options.say
  }

  /**
   * Attaches to `me`. From now on contacts see that this person is online, and this person sees
   * them.
   */
  async begin(): Promise<void> {
    const { outcome } = await this.#client.subscribe('me', {
      pres: (pres) => this.#showPresence(pres),
      info: (info) => this.#showInfo(info),
    })
    if (outcome.kind !== 'ok') {
      this.#failed('could not open your own topic', outcome)
      return
    }
    const { metas } = await this.#client.get('me', { what: 'sub' })
    for (const meta of metas) this.#names.learnRows(meta.sub ?? [])
  }

  /** Carries out one line. Returns false if the person wants to stop. */
  async line(line: string): Promise<boolean> {
    await this.#moved
    const text = line.trim()
    if (text === '') return true
    if (!text.startsWith('/')) {
      await this.#send(text)
      return true
    }
    const [word = '', ...rest] = text.split(/\s+/)
    const value = rest.join(' ')
    switch (word) {
      case '/new':
        await this.#create(value)
        break
      case '/join':
      case '/p2p':
        await this.enter(value)
        break
      case '/who':
        await this.#who()
        break
      case '/history':
        await this.#history(Number(value === '' ? 20 : value))
        break
      case '/find':
        await this.#find(value)
        break
      case '/leave':
        await this.#leave()
        break
      case '/me':
        this.#say(`you are ${this.#client.user ?? 'not logged in'}`)
        break
      case '/quit':
        return false
      default:
        if (word !== '/help') this.#say(`! ${harmless(word)} is no command; the line was not sent`)
        this.#say(help)
    }
    return true
  }

  /** `since`: the first message to show. Default: the next one. */
  async enter(topic: string, since?: number): Promise<void> {
    if (topic === '') {
      this.#say('which topic?')
      return
    }
    await this.#put(() => this.#client.subscribe(topic, { ...this.#handlers(), since }), topic)
  }

  /** How many lines were meant for a topic, and are not known to be stored there. */
  get unsent(): number {
    return this.#unsent
  }

  /** Resolves when everything that has arrived is shown. */
  async settled(): Promise<void> {
    await this.#shown
  }

  /** The person is typing. Others hear of it at most every few seconds. */
  typing(): void {
    const now = this.#clock.monotonic()
    if (this.#topic === null || now - this.#lastTyping < typingEveryMs) return
    this.#lastTyping = now
    this.#client.note(this.#topic, 'kp')
  }

  async #create(name: string): Promise<void> {
    const fn = name === '' ? 'group' : name
    await this.#put(() => this.#client.createGroup({ fn }, this.#handlers()), fn)
  }

  /** Opens a topic. It leaves the current one only if that worked. */
  async #put(open: () => ReturnType<FlotillaClient['subscribe']>, called: string): Promise<void> {
    if (called === this.#topic) return
    const { outcome, subscription } = await open()
    const group = groupInstead(outcome)
    if (group !== undefined) return await this.enter(group)
    if (subscription === null) {
      this.#hasLostTopic = true
      this.#failed(`cannot open ${harmless(called)}`, outcome)
      return
    }
    if (this.#topic !== null) await this.#client.leave(this.#topic)
    this.#subscription = subscription
    const { metas } = await this.#client.get(subscription.topic, { what: 'desc sub' })
    for (const { desc, sub } of metas) {
      this.#names.learn(subscription.topic, desc?.public)
      this.#names.learnRows(sub ?? [])
    }
    this.#say(`* ${this.#names.of(subscription.topic)} (${subscription.topic})`)
  }

  #handlers() {
    return {
      data: (data: Data) => this.#showMessage(data),
      info: (info: Info) => this.#showInfo(info),
      pres: (pres: Pres) => this.#showPresence(pres),
      ended: (why: CallOutcome) => {
        const [group, last] = [groupInstead(why), this.#subscription?.lastSeq ?? 0]
        this.#subscription = null
        if (group !== undefined) {
          this.#say('* you are a member here now')
          this.#moved = this.enter(group, last + 1)
          return
        }
        this.#hasLostTopic = true
        this.#say(`* this topic is over for you: ${why.text}`)
      },
    }
  }

  get #topic(): string | null {
    return this.#subscription?.topic ?? null
  }

  async #send(text: string): Promise<void> {
    if (this.#topic === null) {
      if (this.#hasLostTopic) this.#unsent++
      this.#say('open a topic first: /new NAME, /join TOPIC or /p2p USER')
      return
    }
    this.#lastTyping = -Infinity
    const outcome = await this.#publisher.publish(this.#topic, text)
    if (outcome.kind === 'ok') return
    this.#unsent++
    const start = text.length > quotedLength ? `${text.slice(0, quotedLength)}…` : text
    this.#failed(`not sent "${harmless(start)}"`, outcome)
  }

  async #who(): Promise<void> {
    if (this.#topic === null) return this.#say('no topic is open')
    const { outcome, metas } = await this.#client.get(this.#topic, { what: 'sub' })
    const rows = metas.flatMap(({ sub }) => sub ?? [])
    this.#names.learnRows(rows)
    if (outcome.kind !== 'ok') this.#failed('nobody can be shown', outcome)
    for (const { user = '?', online } of rows) {
      const mark = online === true || user === this.#client.user ? ' (online)' : ''
      this.#say(`  ${this.#names.of(user)} ${harmless(user)}${mark}`)
    }
  }

  async #history(count: number): Promise<void> {
    if (this.#topic === null) return this.#say('no topic is open')
    const limit = Number.isInteger(count) && count > 0 ? Math.min(count, 100) : 20
    const { outcome, messages } = await this.#client.history(this.#topic, { limit })
    if (outcome.kind !== 'ok') this.#failed('no history', outcome)
    for (const message of messages) this.#say(this.#messageLine(message))
  }

  async #find(words: string): Promise<void> {
    if (words === '') return this.#say('which words?')
    const topic = this.#topic
    const found =
      topic === null
        ? await this.#client.searchAll(words)
        : await this.#client.search(topic, words, { limit: 20 })
    const { outcome, messages } = found
    if (outcome.kind !== 'ok') return this.#failed('nothing can be searched', outcome)
    if (messages.length === 0) this.#say('nothing found')
    for (const message of messages.toReversed()) {
      const where = topic === null ? `${this.#names.of(message.topic)} ` : ''
      this.#say(where + this.#messageLine(message))
    }
    if ('isAll' in found) {
      if (!found.isAll) this.#say('* there may be others: open a topic, and search there')
    } else if (found.before !== undefined)
      this.#say(`* messages before ${found.before} were not searched`)
  }

  async #leave(): Promise<void> {
    const topic = this.#topic
    if (topic === null) return this.#say('no topic is open')
    this.#subscription = null
    const outcome = await this.#client.leave(topic)
    if (outcome.kind === 'ok') this.#say(`* left ${this.#names.of(topic)}`)
    else this.#failed('left, but the server did not say so', outcome)
  }

  #showMessage(data: Data): void {
    this.#named(data.from, () => this.#say(this.#messageLine(data)))
    if (data.from !== this.#client.user) this.#client.note(data.topic, 'read', data.seq)
  }

  #messageLine({ seq, from, head, content }: Data): string {
    const who = from === undefined ? '' : from === this.#client.user ? 'me' : this.#names.of(from)
    const edited = /^:(\d+)$/.exec(typeof head?.['replace'] === 'string' ? head['replace'] : '')
    return `[${seq}${edited === null ? '' : `, edit of ${edited[1]}`}] ${who}: ${indented(textOf(content))}`
  }

  #showInfo({ from, what, src, topic }: Info): void {
    if (what !== 'kp' || from === undefined) return
    const where = topic === 'me' && src !== undefined ? ` in ${this.#names.of(src)}` : ''
    this.#say(`* ${this.#names.of(from)} is typing${where}`)
  }

  #showPresence({ topic, src, what, act, seq, delseq }: Pres): void {
    const about = src ?? topic
    this.#named(about, () => {
      const who = this.#names.of(about)
      if (what === 'on') this.#say(`* ${who} is online`)
      else if (what === 'off') this.#say(`* ${who} went offline`)
      else if (what === 'msg' && topic === 'me') {
        const by = act === undefined || act === about ? '' : ` by ${this.#names.of(act)}`
        // Topics are opened by their id, which nothing else tells.
        const way = `/join ${harmless(about)}, then /history`
        this.#say(`* message ${seq ?? ''} in ${who}${by}. To read it: ${way}`)
      } else if (what === 'gone' && about.startsWith('chn'))
        this.#say(`* you are no longer a reader of ${who}`) // perhaps a member
      else if (what === 'gone') this.#say(`* ${who} is gone`)
      else if (what === 'del' && topic !== 'me') this.#say(`* deleted: ${rangesText(delseq)}`)
    })
  }

  /**
   * Shows something once the name in it is known, or cannot be found out. Everything is shown in
   * the order in which it arrived.
   */
  #named(id: string | undefined, show: () => void): void {
    this.#shown = this.#shown.then(() => this.#learn(id)).then(show)
  }

  /** Asks for the name of a user or topic, once. */
  async #learn(id: string | undefined): Promise<void> {
    if (id === undefined || this.#names.has(id) || this.#asked.has(id) || id === 'me') return
    if (this.#asked.size < maxAsked) this.#asked.add(id)
    const { metas } = await this.#client.get(id, { what: 'desc' })
    for (const { desc } of metas) this.#names.learn(id, desc?.public)
  }

  #failed(what: string, outcome: CallOutcome): void {
    const doubt = outcome.kind === 'unknown' ? ' (it may have happened)' : ''
    this.#say(`! ${what}: ${harmless(whyOf(outcome))}${doubt}`)
  }
}

/** The name by which a member knows a channel, if that is why the name for readers was refused. */
function groupInstead(outcome: CallOutcome): string | undefined {
  if (outcome.kind !== 'fail' || outcome.code !== 303) return undefined
  return String(outcome.params['topic'])
}

/** Further lines are indented, so that they look like no other message. */
function indented(text: string): string {
  return text.split('\n').map(harmless).join('\n    ')
}

/** `hi` is the first number behind a range. */
function rangesText(delseq: unknown): string {
  const ranges = (delseq ?? []) as readonly { low: number; hi?: number }[]
  const texts = ranges.map(({ low, hi = 0 }) => (hi > low + 1 ? `${low} to ${hi - 1}` : low))
  return harmless(texts.join(', '))
}

/** Characters by which a complaint names its line. Others may have been typed since. */
const quotedLength = 30

/** Ids whose name was asked for. Above: they may be asked for again. */
const maxAsked = 10_000

/** The same as in stock clients. */
const typingEveryMs = 3_000
