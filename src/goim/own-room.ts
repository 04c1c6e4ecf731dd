import type { TopicName } from '../ids/topic-name.ts'
import { isPassing, liveCursor, tryAgainLater } from '../session/translated-client.ts'
import type { TranslatedClient } from '../session/translated-client.ts'
import { groupType, nameOfRoom, topicOfRoom } from './rooms.ts'

/**
 * The room that a goim client has asked for. No frame tells the client that it is out, so it never asks again. This does,
 * because the room may be restored, or its user let in.
 */
export class OwnRoom {
  readonly #client: TranslatedClient
  #name = ''
  #topic: TopicName | null = null
  #isIn = false
  /** Whether the latest attempt to enter was let in. */
  #isLetIn = Promise.resolve(false)
  /** Where the stream begins when the session comes back. */
  #cursor = liveCursor
  /** Counts the attempts to enter. Only the answer to the latest one counts. */
  #attempts = 0
  #hearsNews = false
  #isAway = false

  constructor(client: TranslatedClient) {
    this.#client = client
  }

  /** As the client has written it. Empty: it wants none. */
  get name(): string {
    return this.#name
  }

  /** Null: the name is that of no topic. */
  get topic(): TopicName | null {
    return this.#topic
  }

  /** Null: the session is out. Otherwise it is attached or has asked for that, and this tells whether it may. */
  get admission(): Promise<boolean> | null {
    return this.#isIn ? this.#isLetIn : null
  }

  /** True if the latest attempt to enter has failed only for the moment. */
  get isAway(): boolean {
    return this.#isAway
  }

  /** Leaves the room and enters the next, if that can be entered. A client is not told whether it could. */
  enter(name: string, done: () => void): void {
    if (name === this.#name && this.#isIn) return done()
    if (this.#isIn) this.#client.request('leave', { topic: nameOfRoom(this.#name) })
    this.#name = name
    this.#topic = topicOfRoom(name)
    this.#isIn = false
    this.#cursor = liveCursor
    if (this.#topic === null) return done()
    this.#attach(false, (code) => {
      // The client would wait for messages in vain, so it is closed, and comes again.
      if (isPassing(code)) this.#client.refuse('not now', tryAgainLater)
      else done()
    })
  }

  /** Enters again if the session is out and may come in. That undoes no removal and no block. */
  comeBack(): void {
    if (!this.#isIn && this.#topic !== null) this.#attach(true, () => {})
  }

  /** There is a message in a topic to which the session is not attached. */
  heard(topic: string, seq: number): void {
    if (this.#isIn || !this.is(topic)) return
    this.#cursor = Math.min(this.#cursor, seq - 1)
    this.comeBack()
  }

  /** The session is no longer attached to a topic. */
  left(topic: string): void {
    if (this.is(topic)) this.#stayOut()
  }

  /** True if the topic is this room. Readers of a channel know it as `chn…`. */
  is(topic: string): boolean {
    return topic.replace(/^chn/, 'grp') === this.#topic
  }

  #attach(attachOnly: boolean, done: (code: number) => void): void {
    const [name, attempt] = [this.#name, ++this.#attempts]
    this.#isIn = true
    const { promise, resolve: settle } = Promise.withResolvers<boolean>()
    this.#isLetIn = promise
    this.#client.request(
      'sub',
      { topic: nameOfRoom(name) },
      ({ code, params }) => {
        // Somebody without the right J may get 200, but no stream.
        const isLetIn = params?.['seq'] !== undefined
        if (attempt === this.#attempts && name === this.#name) {
          this.#isAway = isPassing(code)
          if (!this.#isAway) this.#cursor = liveCursor
          if (!isLetIn) this.#stayOut()
        }
        settle(isLetIn)
        done(code)
      },
      { cursor: this.#cursor, attachOnly },
    )
  }

  /** Members of a group hear of its next message on `me`. Visitors of an open group would hear nothing there. */
  #stayOut(): void {
    this.#isIn = false
    if (this.#hearsNews || !this.#name.startsWith(groupType)) return
    this.#hearsNews = true
    this.#client.request('sub', { topic: 'me' }, ({ code }) => (this.#hearsNews = !isPassing(code)))
  }
}
