import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import * as ws from 'ws'
import { codecs } from '../../src/wire/client-codec.ts'
import { maxRestBytes, OversizeFilter } from '../../src/wire/oversize-filter.ts'

const bounds = { maxBytes: 200, maxSkippedBytes: 5_000 }

/** The filter with the frame reader of `ws` behind it; what each of them says, in order. */
class Input {
  readonly heard: unknown[] = []
  readonly filter: OversizeFilter
  passed = 0

  constructor() {
    const { Receiver } = ws as any
    const reader = new Receiver({ isServer: true, maxPayload: bounds.maxBytes + maxRestBytes })
    reader.on('message', (payload: Buffer, isBinary: boolean) => {
      if (!this.filter.takesBack(payload)) this.heard.push(isBinary ? payload : payload.toString())
    })
    reader.on('ping', (payload: Buffer) => this.heard.push({ ping: payload.toString() }))
    reader.on('error', (error: Error) => this.heard.push(error.message))
    this.filter = new OversizeFilter(bounds, {
      pass: (bytes) => {
        this.passed += bytes.length
        reader.write(bytes)
      },
      requestIdOf: (isText) => codecs[isText ? 'json' : 'msgpack'].requestId(),
      tooLarge: (request) => this.heard.push({ tooLarge: request.id }),
      endless: () => this.heard.push('endless'),
    })
  }
}

interface Sent {
  readonly payload: Buffer
  readonly isText: boolean
  /** Where the message is cut into fragments. */
  readonly cuts: readonly number[]
  readonly pings: boolean
}

function frames({ payload, isText, cuts, pings }: Sent): Buffer[] {
  const places = [0, ...cuts.map((cut) => cut % (payload.length + 1)), payload.length]
  places.sort((a, b) => a - b)
  return places.slice(1).flatMap((end, i) => {
    const isLast = i === places.length - 2
    const opcode = i === 0 ? (isText ? 1 : 2) : 0
    const data = frame((isLast ? 0x80 : 0) | opcode, payload.subarray(places[i], end))
    return pings && !isLast ? [data, frame(0x89, Buffer.from(String(i)))] : [data]
  })
}

function frame(first: number, payload: Buffer, mask = [1, 2, 3, 251]): Buffer {
  const { length } = payload
  const long = length < 126 ? [length] : [126, length >> 8, length & 255]
  const masked = payload.map((byte, i) => byte ^ mask[i % 4]!)
  return Buffer.from([first, 0x80 | long[0]!, ...long.slice(1), ...mask, ...masked])
}

const request = (id: number, text: string): Buffer =>
  Buffer.from(JSON.stringify({ pub: { content: text, id: `${id}` } }))

test('only what is above the bound is missing, however it is cut', async () => {
  const sent = fc.record({
    length: fc.integer({ min: 0, max: 400 }),
    text: fc.constantFrom('a', 'ü', '€', '𝄞', '\u0800', '\ud7ff', '\u{10ffff}', '\\"'),
    isText: fc.boolean(),
    cuts: fc.array(fc.nat(1_000), { maxLength: 4 }),
    pings: fc.boolean(),
  })
  const chunks = fc.array(fc.integer({ min: 1, max: 300 }), { minLength: 1, maxLength: 40 })
  await fc.assert(
    fc.property(fc.array(sent, { maxLength: 8 }), chunks, (messages, sizes) => {
      const input = new Input()
      const all = messages.map(({ length, text, ...rest }, i) => ({
        ...rest,
        payload: rest.isText ? request(i, text.repeat(length / 4)) : Buffer.alloc(length, i),
      }))
      const bytes = Buffer.concat(all.flatMap(frames))
      for (let at = 0, n = 0; at < bytes.length; n++) {
        const end = at + sizes[n % sizes.length]!
        input.filter.take(Buffer.from(bytes.subarray(at, end)))
        at = end
      }
      const expected = all.map(({ payload, isText }, i) => {
        if (payload.length > bounds.maxBytes) return { tooLarge: isText ? `${i}` : undefined }
        return isText ? payload.toString() : payload
      })
      const told = input.heard.filter((it) => !(it as { ping?: string }).ping)
      expect(told).toEqual(expected)
      const pings = all.reduce((sum, it) => sum + (it.pings ? it.cuts.length : 0), 0)
      expect(input.heard.length - told.length).toBe(pings)
    }),
    { numRuns: 500 },
  )
})

test('a message that is far above the bound ends everything, what came before it is heard', () => {
  const input = new Input()
  const header = Buffer.from([0x81, 0xff, 0, 0, 0, 0, 0, 0, 0x13, 0x89, 0, 0, 0, 0])
  input.filter.take(Buffer.concat([frame(0x81, Buffer.from('{}')), header, Buffer.alloc(100)]))
  input.filter.take(frame(0x81, Buffer.from('{}')))
  expect(input.heard).toEqual(['{}', 'endless'])
  const sum = new Input()
  for (let n = 0; n < 60; n++) sum.filter.take(frame(n === 0 ? 1 : 0, Buffer.alloc(100)))
  expect(sum.heard).toEqual(['endless'])
  expect(sum.passed).toBeLessThan(300)
})

test('what is wrong is judged by the reader', async () => {
  for (const [bytes, says] of [
    [Buffer.from([0x81, 1, 0x31]), 'MASK must be set'],
    [frame(0x80, Buffer.from('x')), 'invalid opcode 0'],
    [frame(0x80, Buffer.alloc(300)), 'invalid opcode 0'],
    [frame(0x83, Buffer.from('x')), 'invalid opcode 3'],
  ] as const) {
    const input = new Input()
    input.filter.take(bytes)
    await new Promise((resolve) => setImmediate(resolve))
    expect(String(input.heard.at(-1))).toContain(says)
  }
})
