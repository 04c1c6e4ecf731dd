import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { afterEach, describe, expect, test } from 'vitest'
import { Bucket, BucketFailed } from '../../src/files/bucket.ts'
import { closeServers, says, serverOf } from './bucket-server.ts'
import type { Answer } from './bucket-server.ts'

// The connection to a bucket ends in the middle of an object.

afterEach(closeServers)

const object = randomBytes(1_000_000)
const other = randomBytes(object.length)

async function bucketOf(answers: readonly Answer[], answerMs = 10_000): Promise<Bucket> {
  const settings = { endpoint: await serverOf(...answers), accessKeyId: 'a', secretAccessKey: 'b' }
  return new Bucket(settings, { answerMs, byteMs: 0, pausesMs: [1, 1] })
}

interface Giving {
  readonly content?: Buffer
  /** Null: it names none. */
  readonly etag?: string | null
  /** It sends only so many bytes, and does `next`. */
  readonly only?: number
  readonly next?: (response: ServerResponse) => void
  /** It takes this for the range, whatever was asked. */
  readonly range?: string
}

const hangUp = (response: ServerResponse): void => void response.socket?.end()

function gives({ content = object, etag = '"1"', only, range, ...how }: Giving = {}): Answer {
  return ({ headers }, response) => {
    const [, first, last] = /(\d+)-(\d*)/.exec(range ?? headers.range ?? '') ?? []
    const from = Number(first ?? 0)
    const part = content.subarray(from, last ? Number(last) + 1 : undefined)
    response.writeHead(first === undefined ? 200 : 206, {
      'content-length': part.length,
      ...(etag !== null && { etag }),
      ...(first !== undefined && {
        'content-range': `bytes ${from}-${from + part.length - 1}/${content.length}`,
      }),
    })
    if (only === undefined || only >= part.length) response.end(part)
    else response.write(part.subarray(0, only), () => (how.next ?? hangUp)(response))
  }
}

describe.for([
  ['a stream', (it: Bucket) => buffer(it.read('a', 7, 999_000)), object.subarray(7, 999_000)],
  ['a part', (it: Bucket) => it.readPart('a', 7, 999_000), object.subarray(7, 999_000)],
  ['a whole object', (it: Bucket) => it.readWhole('a'), object],
] as const)('%s', ([, read, expected]) => {
  test('goes on where it broke off, as often as it gets on', async () => {
    const bucket = await bucketOf([gives({ only: 100_000 })])
    expect((await read(bucket))?.equals(expected)).toBe(true)
    expect(bucket.failure).toBe('')
  })

  test('goes on after silence', async () => {
    const stalls = gives({ only: 100_000, next: () => undefined })
    const bucket = await bucketOf([stalls, stalls, gives()], 500)
    expect((await read(bucket))?.equals(expected)).toBe(true)
  })

  test('is given up if it hardly gets on', async () => {
    await expect(read(await bucketOf([gives({ only: 10 })]))).rejects.toThrow(BucketFailed)
  })
})

test.for([
  [3, true],
  [4, false],
] as const)('after %i answers that bring next to nothing it goes on: %s', async ([n, goesOn]) => {
  const bucket = await bucketOf([...Array(n).fill(gives({ only: 10 })), gives()])
  const [read] = await Promise.allSettled([buffer(bucket.read('a', 0, object.length))])
  expect(read.status === 'fulfilled').toBe(goesOn)
})

test.for([
  ['is another version', '"1"', gives({ content: other, etag: '"2"' }), 'was replaced'],
  ['names no version', null, gives({ content: other, etag: null }), 'Is the S3 server up'],
  ['has an empty ETag', '', gives({ content: other, etag: '' }), 'Is the S3 server up'],
  ['has a weak ETag', 'W/"1"', gives({ content: other, etag: 'W/"1"' }), 'Is the S3 server up'],
  ['is the whole object', '"1"', gives({ range: '' }), 'header Range'],
  ['begins elsewhere', '"1"', gives({ range: '999999-' }), 'header Range'],
  ['ends too early', '"1"', gives({ range: '300000-400000' }), 'header Range'],
  ['is gone', '"1"', says(404, 'NoSuchKey'), 'NoSuchKey'],
] as const)('a stream takes nothing of a rest that %s', async ([, etag, rest, why]) => {
  const bucket = await bucketOf([gives({ only: 300_000, etag }), rest])
  const pieces: Uint8Array[] = []
  const read = async (): Promise<void> => {
    for await (const piece of bucket.read('a', 0, object.length)) pieces.push(piece)
  }
  await expect(read()).rejects.toThrow(why)
  const got = Buffer.concat(pieces)
  expect(got.equals(object.subarray(0, got.length))).toBe(true)
})

test('nothing is added to a first answer that has ignored its range', async () => {
  const bucket = await bucketOf([gives({ only: 100_000, range: '' }), gives()])
  await expect(buffer(bucket.read('a', 1_000, 300_000))).rejects.toThrow(BucketFailed)
})

test('an object that is replaced while it is read into memory is read anew', async () => {
  const bucket = await bucketOf([gives({ only: 300_000 }), gives({ content: other, etag: '"2"' })])
  expect((await bucket.readWhole('a'))?.equals(other)).toBe(true)
})

test('a stream that breaks behind its last byte is whole', async () => {
  let open: ServerResponse
  const unended: Answer = (_, response) =>
    void (open = response).writeHead(206, { etag: '"1"' }).write('all')
  const stream = (await bucketOf([unended, says(416, 'InvalidRange')])).read('a', 0, 3)
  await stream.next()
  hangUp(open!)
  expect(await stream.next()).toMatchObject({ done: true })
})

test.for(['return', 'throw'] as const)('a reader that leaves by %s ends the read', async (way) => {
  let closed: Promise<unknown> | undefined
  const stays = gives({ only: 100_000, next: (it) => void (closed = once(it, 'close')) })
  const bucket = await bucketOf([gives({ only: 10 }), stays, gives()])
  const stream = bucket.read('a', 0, object.length)
  for (let bytes = 0; bytes < 100_000;) bytes += (await stream.next()).value!.length
  await Promise.allSettled([stream[way](new Error('enough'))])
  expect(await stream.next()).toMatchObject({ done: true })
  await expect(closed).resolves.toEqual([])
})
