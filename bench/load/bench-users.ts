import { BenchSession } from './bench-session.ts'
import { someAtOnce } from './some-at-once.ts'

/**
 * The users of a measurement. Each signs up when first needed and then logs in with a token. The
 * user `owner` makes the topics and does nothing else.
 */
export class BenchUsers {
  readonly #urls: readonly string[]
  readonly #max: number
  readonly #retryMs: number
  readonly #run = Date.now().toString(36)
  readonly #tokens = new Map<number, Promise<string>>()
  #turn = 0
  #signUps = 0
  #isAnonymous = false

  /**
   * `max`: how many users there are. Further connections share them. `retry`: pause between attempts
   * to connect while the server cannot serve, ms.
   */
  constructor(urls: readonly string[], max: number, retry = retryMs) {
    this.#urls = urls
    this.#max = max
    this.#retryMs = retry
  }

  /** Users without a login name, whom anybody may write to. Thousands sign up soon, because no password is hashed. */
  static anonymous(urls: readonly string[], max: number): BenchUsers {
    const users = new BenchUsers(urls, max)
    users.#isAnonymous = true
    return users
  }

  /** Connects to `node` and logs in, as the given user or as the next one. */
  async connect(node: number, user = this.#turn++ % this.#max): Promise<BenchSession> {
    const session = await patiently(
      () => BenchSession.open(this.#urls[node % this.#urls.length]!),
      this.#retryMs,
    )
    const known = this.#tokens.get(user)
    if (known === undefined) {
      const token = patiently(() => this.#signUp(session, user), this.#retryMs)
      this.#tokens.set(user, token)
      await token
    } else {
      const token = await known
      const { params } = await session.ask(
        (id) => `{"login":{"id":"${id}","scheme":"token","secret":"${token}"}}`,
      )
      session.user = String(params['user'])
    }
    return session
  }

  /** Makes `count` connections over all nodes, a few at a time. */
  async connectMany(
    count: number,
    each: (session: BenchSession, i: number) => Promise<void> | void,
  ): Promise<void> {
    await someAtOnce(parallelConnects, count, async (i) => each(await this.connect(i), i))
  }

  /** Makes a group that anybody may join, through `node`. Returns its name. */
  async newTopic(node: number): Promise<string> {
    const session = await this.connect(node, ownerUser)
    const anon = this.#isAnonymous ? 'JRWPS' : 'N'
    const desc = `{"defacs":{"auth":"JRWPS","anon":"${anon}"},"public":{"fn":"bench"}}`
    const topic = await patiently(() => session.newTopic(desc))
    session.close()
    return topic
  }

  /** Reads the history of a topic from `since` on through `node`, page by page. */
  async history(
    node: number,
    topic: string,
    since: number,
    each: (seq: number, content: string) => void,
  ): Promise<void> {
    const session = await this.connect(node, ownerUser)
    try {
      await session.attach(topic)
      const { desc } = await session.ask(
        (id) => `{"get":{"id":"${id}","topic":"${topic}","what":"desc"}}`,
      )
      const last = desc?.seq ?? 0
      let page: { seq: number; content: string }[] = []
      session.onData = (frame) => {
        const { data } = JSON.parse(frame.toString()) as {
          data: { topic: string; seq: number; content?: unknown }
        }
        if (data.topic === topic) page.push({ seq: data.seq, content: String(data.content) })
      }
      for (let from = since; from <= last; from += pageSize) {
        page = []
        const range = `{"since":${from},"before":${from + pageSize},"limit":${pageSize}}`
        await session.ask(
          (id) => `{"get":{"id":"${id}","topic":"${topic}","what":"data","data":${range}}}`,
        )
        page.sort((a, b) => a.seq - b.seq) // the newest message comes first in a page
        for (const { seq, content } of page) each(seq, content)
      }
    } finally {
      session.close()
    }
  }

  /** Each attempt takes a new name: one that failed with 504 may have made its account. */
  async #signUp(session: BenchSession, user: number): Promise<string> {
    const secret = Buffer.from(`b${this.#run}${this.#signUps++}:bench-pass-1`).toString('base64')
    const [scheme, access] = this.#isAnonymous
      ? ['"anonymous"', '"defacs":{"auth":"JRWPA","anon":"JRWPA"},']
      : [`"basic","secret":"${secret}"`, '']
    const text = (id: string) =>
      `{"acc":{"id":"${id}","user":"new","scheme":${scheme},"login":true,"desc":{${access}"public":{"fn":"bench ${user}"}}}}`
    const { params } = await session.ask(text, signUpDeadlineMs)
    if (typeof params['token'] !== 'string') throw new Error('the answer to a sign-up has no token')
    session.user = String(params['user'])
    return params['token']
  }
}

const ownerUser = -1
const pageSize = 100
const parallelConnects = 6
const signUpDeadlineMs = 30_000
const patienceMs = 15_000
const retryMs = 200

/**
 * Tries again while the server says that it cannot serve now: it elects or starts, or it refuses
 * the upgrade with 503.
 */
async function patiently<T>(attempt: () => Promise<T>, pauseMs = retryMs): Promise<T> {
  const end = performance.now() + patienceMs
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      const passing = error instanceof Error && /\b50[34]\b/.test(error.message)
      if (!passing || performance.now() > end) throw error
      await new Promise((resolve) => setTimeout(resolve, pauseMs))
    }
  }
}
