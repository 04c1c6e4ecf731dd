import type {
  CtrlObject,
  ParsedMessage,
  ProtocolServices,
  Translator,
} from '../session/client-protocol.ts'
import { errors } from '../errors.ts'
import type { UserId } from '../ids/user-id.ts'
import { cookieOf } from '../session/api-key.ts'
import { isRefusal } from '../session/refusal.ts'
import { attachmentsIn, isPassing, tryAgainLater } from '../session/translated-client.ts'
import type { Answered, ClientAnswer, TranslatedClient } from '../session/translated-client.ts'
import { isInt32, readAuth } from './auth.ts'
import type { AuthBody } from './auth.ts'
import { empty, GoimFrameReader, goimOperations, readFrame, writeFrame } from './frames.ts'
import type { GoimFrame } from './frames.ts'
import { framePush, operationOf, publishOf, pushIn, pushOf } from './messages.ts'
import { OwnChats } from './own-chats.ts'
import { OwnRoom } from './own-room.ts'
import { nameOfRoom } from './rooms.ts'
import type { SessionCounts } from './session-counts.ts'

/** Operations that one connection may want. Above: further ones are not added. */
const maxAccepts = 4_096
/** A login token is at least this long, in base64, so a key is one or is none. */
const minTokenLength = 68

export interface GoimClientDeps extends ProtocolServices {
  readonly counts: SessionCounts
  /** For development: whoever names a user is that user. */
  readonly trustsMids: boolean
}

/** Turns the frames of a goim client into requests of its session, and messages into pushes. */
export class GoimClient implements Translator {
  readonly #client: TranslatedClient
  readonly #deps: GoimClientDeps
  readonly #reader = new GoimFrameReader()
  readonly #accepts = new Set<number>()
  /** Null until the client has logged in and wants operations. */
  #chats: OwnChats | null = null
  #uid = '' as UserId
  #isLoggedIn = false
  readonly #room: OwnRoom

  constructor(client: TranslatedClient, deps: GoimClientDeps) {
    this.#client = client
    this.#deps = deps
    this.#room = new OwnRoom(client)
  }

  // --- from the client ---

  split(bytes: Buffer): readonly Buffer[] {
    const frames = this.#reader.take(bytes)
    const isCut = this.#client.isWebSocket && !this.#reader.isWhole
    if (frames !== null && !isCut) return frames
    this.#client.refuse('malformed frame')
    return []
  }

  heard(bytes: Buffer): void {
    const frame = readFrame(bytes)
    if (this.#isLoggedIn) this.#serve(frame)
    else if (frame.operation === goimOperations.auth) this.#authenticate(frame)
  }

  #authenticate(frame: GoimFrame): void {
    const auth = readAuth(frame.body)
    if (auth === null) return this.#client.refuse('malformed auth')
    this.#client.pause() // what comes behind this frame waits for its answer
    const answer = this.#client.owe(frame.body.length)
    this.#tokenOf(auth).then(
      (token) => this.#logIn(auth, token, () => this.#begin(frame, auth, answer)),
      () => this.#client.refuse('login failed'),
    )
  }

  /** Pages that cannot change the JSON send the token as their key or in a cookie. */
  async #tokenOf({ token, key, uid }: AuthBody): Promise<string | null> {
    const cookie = cookieOf(this.#client.cookie, 'token')
    const said = [token, cookie ?? '', key.length >= minTokenLength ? key : '']
    const found = said.find((text) => text !== '')
    if (found !== undefined) return found
    if (!this.#deps.trustsMids || uid === null) return null
    const vouched = await this.#deps.vouching.forUser(uid, true)
    return isRefusal(vouched) ? null : vouched.token
  }

  #logIn({ uid, platform, key }: AuthBody, token: string | null, done: () => void): void {
    if (token === null) return this.#client.refuse('no proof')
    // The key names the connection, as other clients name their device.
    const dev = key === token ? '' : key
    this.#client.request('hi', { ver: '0.25', ua: `goim/${platform}`, platf: platform, dev })
    this.#client.request('login', { scheme: 'token', secret: token }, ({ code, params }) => {
      this.#uid = params?.['user'] as UserId
      const isOwn = uid === null || this.#uid === uid
      if (code === 200 && isOwn) done()
      else this.#client.refuse('login failed')
    })
  }

  #begin({ version, sequence }: GoimFrame, auth: AuthBody, answer: ClientAnswer): void {
    const done = (): void => {
      answer(writeFrame({ version, sequence, operation: goimOperations.authAnswer, body: empty }))
      this.#isLoggedIn = true
      void this.#chats?.catchUp()
      this.#client.resume()
    }
    this.#accept(auth.accepts, () => this.#room.enter(auth.room, done))
  }

  #serve(frame: GoimFrame): void {
    const { version, sequence, operation, body } = frame
    const owed = this.#client.owe(body.length)
    const answer = (own: number, text: Buffer): void =>
      owed(writeFrame({ version, sequence, operation: own, body: text }))
    switch (operation) {
      case goimOperations.heartbeat:
        return this.#beat(answer)
      case goimOperations.changeRoom:
        return this.#room.enter(body.toString('utf8'), () =>
          answer(goimOperations.changeRoomAnswer, body),
        )
      case goimOperations.subscribe:
        return this.#accept(numbersIn(body), (isFirst) => {
          answer(goimOperations.subscribeAnswer, body)
          if (isFirst) void this.#chats?.catchUp()
        })
      case goimOperations.unsubscribe:
        for (const one of numbersIn(body)) this.#accepts.delete(one)
        return answer(goimOperations.unsubscribeAnswer, body)
      case goimOperations.send:
        return this.#publish(body, (text) => answer(operation, text))
      default:
        return answer(operation, empty)
    }
  }

  #beat(answer: (operation: number, body: Buffer) => void): void {
    const reply = (count: number): void => {
      const body = Buffer.alloc(4)
      body.writeInt32BE(count)
      answer(goimOperations.heartbeatAnswer, body)
    }
    const { name, admission } = this.#room
    if (admission !== null) {
      // Nobody checks rights for a count.
      return void admission.then((isIn) => (isIn ? this.#deps.counts.of(name) : 0)).then(reply)
    }
    this.#room.comeBack()
    reply(0)
  }

  #publish(body: Buffer, answer: (text: Buffer) => void): void {
    const refuse = (code: number): void => answer(Buffer.from(JSON.stringify({ code })))
    if (this.#room.topic === null) return refuse(errors.denied.ctrl)
    this.#room.comeBack()
    const message = { topic: nameOfRoom(this.#room.name), noecho: true, ...publishOf(body) }
    const answered: Answered = ({ code }) => {
      if (code < 300) answer(empty)
      else if (code !== errors['attach-first'].ctrl) refuse(code)
      else refuse(errors[this.#room.isAway ? 'no-owner' : 'denied'].ctrl)
    }
    this.#client.request('pub', message, answered, attachmentsIn(message.content))
  }

  /** Whoever wants operations hears of messages in the chats of the user. */
  #accept(added: readonly number[], done: (isFirst: boolean) => void): void {
    for (const one of added) if (this.#accepts.size < maxAccepts) this.#accepts.add(one)
    if (this.#chats !== null || this.#accepts.size === 0) return done(false)
    this.#chats = new OwnChats(this.#client, this.#deps, this.#uid)
    this.#client.request('sub', { topic: 'me' }, ({ code }) => {
      // No frame tells a client that it would wait for messages in vain. So it is closed, and comes again.
      if (isPassing(code)) this.#client.refuse('not now', tryAgainLater)
      else done(true)
    })
  }

  // --- from the session ---

  said(message: ParsedMessage): void {
    const { data, pres, ctrl, info } = message.value
    const { isWebSocket } = this.#client
    const push = info === undefined ? null : pushIn(info)
    if (push !== null) {
      const { op, body } = push
      if (!this.#accepts.has(op)) return
      this.#client.sendShared(message, 'push', () => framePush(op, body, isWebSocket))
    } else if (data !== undefined) {
      const isChat = data.topic.startsWith('usr')
      if (!isChat && !this.#room.is(data.topic)) return // of the room that it has just left
      // A push does not say who writes. Visitors of a room may share one user.
      const isOwn = isChat && data.from === this.#uid
      if (isOwn || (isChat && !this.#accepts.has(operationOf(data)))) return
      if (isChat && this.#chats?.isOld(data) === true) return
      this.#client.sendShared(message, 'push', () => pushOf(message, data, isWebSocket))
      if (isChat) this.#chats?.received(data)
    } else if (pres?.topic === 'me' && pres.what === 'msg') {
      const { src = '', seq } = pres
      if (seq === undefined) return
      if (src.startsWith('usr')) this.#chats?.heard(src, seq)
      else this.#room.heard(src, seq)
    } else if (ctrl !== undefined) this.#evicted(ctrl)
  }

  #evicted({ code, topic }: CtrlObject): void {
    if (code !== 205 || topic === undefined) return
    this.#chats?.left(topic)
    this.#room.left(topic)
  }
}

/** Numbers with commas between them. If one of them is none, none counts. */
function numbersIn(body: Buffer): readonly number[] {
  const texts = body.toString('utf8').split(',')
  const numbers = texts.map((text) => (/^-?\d+$/.test(text) ? Number(text) : NaN))
  return numbers.every(isInt32) ? numbers : []
}
