import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { setImmediate as turn } from 'node:timers/promises'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import type { ConnectionListener } from '../../src/session/connection.ts'
import type { ReadMeter } from '../../src/session/read-meter.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { ClientSocket } from '../../src/session/websocket.ts'
import { readWholeMessages } from '../../src/session/whole-messages.ts'

const bounds = { maxBytes: 70_000, maxSkippedBytes: 100_000 }
const never = () => () => {}
const flusher = new TurnFlusher(
  { after: never, every: never, soon: never },
  { frames: 9, bytes: 999 },
)

interface Frame {
  readonly first: number
  readonly payload: Buffer
  readonly mask: Uint8Array | null
}

function framed({ first, payload, mask }: Frame): Buffer {
  const { length } = payload
  const long = length < 126 ? [length] : [126, length >> 8, length & 255]
  if (mask === null) return Buffer.from([first, ...long, ...payload])
  const masked = payload.map((byte, i) => byte ^ mask[i % 4]!)
  return Buffer.from([first, 0x80 | long[0]!, ...long.slice(1), ...mask, ...masked])
}

/** The messages that a socket of this kind takes from the chunks, and the close frame that it writes. */
async function heardBy(Kind: typeof WebSocket, chunks: readonly Buffer[]): Promise<string[]> {
  const heard: string[] = []
  const network = new Duplex({
    read() {},
    write(bytes: Buffer, _encoding, done) {
      heard.push(`writes ${bytes.toString('hex')}`)
      done()
    },
  })
  const socket: any = new Kind(null as never, undefined, { autoPong: false })
  socket.setSocket(network, Buffer.alloc(0), { allowSynchronousEvents: true })
  const heardMessage = (payload: Buffer) => void heard.push(payload.toString('hex'))
  if (socket instanceof ClientSocket) {
    const listener = { heardMessage, heardBytes() {}, heardPong() {}, closed() {} }
    const meter = { begin() {}, end() {} } as unknown as ReadMeter
    socket.attach(
      listener as unknown as ConnectionListener,
      network as Socket,
      flusher,
      bounds,
      meter,
    )
  } else socket.on('message', heardMessage).on('error', () => {})
  for (const chunk of chunks) {
    const lent = Buffer.from(chunk)
    network.push(lent)
    await turn()
    if (socket instanceof ClientSocket) lent.fill(0) // the next read goes to the same memory
  }
  network.destroy()
  return heard
}

const text = fc
  .tuple(fc.constantFrom('a', 'ü', '€', '𝄞'), fc.nat(3), fc.nat(140))
  .map(([letter, letters, others]) => Buffer.from('x'.repeat(others) + letter.repeat(letters)))
const mask = fc.uint8Array({ minLength: 4, maxLength: 4 })
const usual = fc.record({ first: fc.constantFrom(0x81, 0x82), payload: text, mask })
const odd = fc.record({
  // Fragments, ping, close, a reserved bit, an unknown opcode.
  first: fc.constantFrom(0x81, 0x82, 0x01, 0x01, 0x00, 0x80, 0x80, 0x89, 0x88, 0xc1, 0x83),
  payload: fc.oneof(
    text,
    text.map((it) => it.subarray(0, -1)),
    fc.constant(Buffer.alloc(0)),
  ),
  mask: fc.option(mask, { freq: 12 }),
})

test('whatever frames come, and however they are cut, a client is heard as ws alone would hear it', async () => {
  const cut = fc.oneof(fc.nat(9), fc.nat(160)) // about a header, or anywhere
  const frames = fc.array(fc.tuple(fc.oneof(usual, odd), fc.option(cut, { freq: 2 })))
  const property = fc.property(frames, async (sent) => {
    const bytes = Buffer.concat(sent.map(([frame]) => framed(frame)))
    let end = 0
    const cuts = sent.flatMap(([frame, behind]) => {
      end += framed(frame).length
      return behind === null ? [] : [end + Math.max(0, behind - 5)]
    })
    const edges = [0, ...cuts.sort((a, b) => a - b), Infinity]
    const chunks = edges.slice(1).map((to, i) => bytes.subarray(edges[i], to))
    expect(await heardBy(ClientSocket, chunks)).toEqual(await heardBy(WebSocket, chunks))
  })
  await fc.assert(property, { numRuns: 2_000 })
})

test('whole messages are taken directly, up to one that is too long, or until nobody wants more', () => {
  const [short, long] = [10, 200].map((length) =>
    framed({ first: 0x81, payload: Buffer.alloc(length, 'a'), mask: Uint8Array.of(1, 2, 3, 4) }),
  ) as [Buffer, Buffer]
  const read = (maxBytes: number, wanted: number): number => {
    const to = { isOpen: true, takeMessage: () => void (to.isOpen = --wanted > 0) }
    return readWholeMessages(Buffer.concat([short, long, short]), maxBytes, to)
  }
  expect(read(200, 9)).toBe(2 * short.length + long.length)
  expect(read(199, 9)).toBe(short.length)
  expect(read(200, 2)).toBe(short.length + long.length)
})
