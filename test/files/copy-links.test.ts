import { Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { CopyDamaged } from '../../src/files/copy-format.ts'
import { CopyLinks, maxWaitingCopies } from '../../src/files/copy-links.ts'
import type { CopyLinkDeps } from '../../src/files/copy-links.ts'
import { Pace } from '../../src/group/pace.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { VirtualTime } from '../group/virtual-time.ts'

function systemOf(time: VirtualTime) {
  return { bootId: 1, clock: time, timers: time, logger: silentLogger, metrics: noMetrics }
}

test('P10: slow downloads through other nodes leave places for the copies of uploads', async () => {
  const time = new VirtualTime()
  const opened: string[] = []
  const reader = {
    foot: { size: 1, hash: '', sums: new Uint32Array(1) },
    close: async () => {},
    read: async function* () {
      yield Buffer.of(1)
    },
  }
  const openBulk = (_to: number, [kind]: [string]) => {
    opened.push(kind)
    return { write: () => new Promise(() => {}) }
  }
  const rest = { copies: { reader: async () => reader }, bulk: { openBulk }, post: () => true }
  const links = new CopyLinks({ ...systemOf(time), ...rest } as unknown as CopyLinkDeps)
  const file = 'a' as FileId
  for (let n = 1; n <= 20; n++) links.receive(2, [peerKinds.fileQuestion, 1, n, [file, n, 0, 1]])
  await expect.poll(() => opened.length).toBeGreaterThanOrEqual(12)
  void links.push(2, file, reader as never)
  await expect.poll(() => opened).toContain('copy')
})

test('P10: parts that wait for their turn hold no file, and are dropped when nobody awaits them', async () => {
  const time = new VirtualTime()
  const files = { open: 0, most: 0 }
  const reader = async () => {
    files.most = Math.max(files.most, ++files.open)
    return { read: () => [Buffer.of(1)], close: async () => void files.open-- }
  }
  const begun: (() => void)[] = []
  const openBulk = () => ({ write: () => new Promise<void>((go) => begun.push(go)), end: () => {} })
  const rest = { copies: { reader }, bulk: { openBulk }, post: () => true }
  const links = new CopyLinks({ ...systemOf(time), ...rest } as unknown as CopyLinkDeps)
  for (let n = 1; n <= 500; n++) links.receive(2, [peerKinds.fileQuestion, 1, n, ['a', n, 0, 1]])
  await setImmediate()
  expect(files.open).toBe(12)
  expect(files.most).toBeLessThanOrEqual(20)
  await time.advance(3_000)
  for (const go of begun.splice(0)) go()
  await setImmediate()
  expect([files.open, begun.length]).toEqual([0, 0])
})

test('P10: paced parts share one rate, go in small slices, and hold up no download', async () => {
  const time = new VirtualTime()
  const reader = { read: () => [Buffer.alloc(256 * 1024)], close: async () => {} }
  const sent = { paced: [] as number[], download: [] as number[] }
  const download = 13
  const openBulk = (_to: number, [, n]: [string, number]) => ({
    write: async ({ length }: Buffer) => sent[n === download ? 'download' : 'paced'].push(length),
    end: async () => {},
  })
  const pace = new Pace(1024 * 1024, time, time)
  const rest = { copies: { reader: async () => reader }, bulk: { openBulk }, post: () => true }
  const links = new CopyLinks({ ...systemOf(time), ...rest, pace } as unknown as CopyLinkDeps)
  for (let n = 1; n <= download; n++) {
    links.receive(2, [peerKinds.fileQuestion, 1, n, ['a', n, 0, 1, n !== download]])
  }
  await setImmediate()
  expect(sent.download).toEqual([256 * 1024])
  await time.advance(1_000)
  expect(sent.paced).toEqual(Array(35).fill(32 * 1024)) // a second and a tenth
  await time.advance(2_000)
  expect(sent.paced).toHaveLength(12 * 8)
})

/** A run of a node that has just asked node 2 for a part. `answer`: node 2 promises it. `send`: its stream comes to `to`. */
function fetching(time: VirtualTime, bootId: number, file: string) {
  const posted: PeerMessage[] = []
  const post = (_to: number, message: PeerMessage) => posted.push(message) > 0
  const links = new CopyLinks({ ...systemOf(time), bootId, post } as unknown as CopyLinkDeps)
  const fetched = links.fetch(2, file as FileId, 0, 1)
  const [, , request, question] = posted[0]!
  const answer = () => links.receive(2, [peerKinds.fileAnswer, bootId, request, true])
  const send = (to: CopyLinks) =>
    to.receiveBulk(['part', (question as unknown[])[1]], Readable.from([`bytes of ${file}`]))
  return { links, fetched, answer, send }
}

test('a node that has started anew takes no part that its last run has asked for', async () => {
  const time = new VirtualTime()
  const before = fetching(time, 1_800_000_000_000, 'a')
  const now = fetching(time, 1_800_000_000_001, 'b')
  now.answer()
  void before.send(now.links)
  void now.send(now.links)
  expect(await Readable.from((await now.fetched)!).toArray()).toEqual(['bytes of b'])
})

test('a stream that comes without its answer is given up, so that its sender has the place again', async () => {
  const time = new VirtualTime()
  const { links, fetched, send } = fetching(time, 1, 'a')
  let isGivenUp = false
  void send(links).then(() => (isGivenUp = true))
  await setImmediate()
  expect(isGivenUp).toBe(false)
  await time.advance(3_000)
  expect(await fetched).toBeNull()
  await setImmediate()
  expect(isGivenUp).toBe(true)
})

test('a part of a damaged copy ends where the damage is, so that nobody waits for it', async () => {
  const time = new VirtualTime()
  const reader = {
    close: async () => {},
    read: async function* () {
      yield Buffer.of(1)
      throw new CopyDamaged('block 1 is damaged')
    },
  }
  const seen: string[] = []
  const note = (step: string) => async () => void seen.push(step)
  const openBulk = () => ({ write: note('write'), end: note('end'), abort: note('abort') })
  const rest = { copies: { reader: async () => reader }, bulk: { openBulk }, post: () => true }
  const deps = { ...systemOf(time), ...rest, onDamaged: note('damaged') }
  const links = new CopyLinks(deps as unknown as CopyLinkDeps)
  links.receive(2, [peerKinds.fileQuestion, 1, 1, ['a', 1, 0, 2]])
  await setImmediate()
  expect(seen).toEqual(['write', 'damaged', 'end'])
})

test.for(['write', 'end'])('P10: a keeper that hangs in %s holds up no other', async (hangsIn) => {
  const time = new VirtualTime()
  const foot = { size: 1, hash: '00'.repeat(32), sums: new Uint32Array(1) }
  const reader = { foot, read: () => [Buffer.of(1)] } as never
  let hangs = true
  const openBulk = (to: number) => {
    let reject: (error: Error) => void
    const promise = new Promise<void>((_, failed) => (reject = failed))
    const step = (name: string) => async () => to === 2 && hangs && name === hangsIn && promise
    return { write: step('write'), end: step('end'), abort: () => reject(new Error('aborted')) }
  }
  const links = new CopyLinks({ ...systemOf(time), bulk: { openBulk } } as unknown as CopyLinkDeps)
  const file = 'a' as FileId
  const ends: boolean[] = []
  const note = (isKept: boolean) => ends.push(isKept)
  const all = 8 + maxWaitingCopies
  for (let n = 0; n < all; n++) void links.push(2, file, reader).then(note)
  expect(await links.push(2, file, reader)).toBe(false) // it would hold one more open file
  void links.begin(file, [2])?.finish(2, foot).then(note)
  void links.push(3, file, reader).then(note)
  await setImmediate()
  expect(ends.splice(0)).toEqual([true])
  await time.advance(60_000)
  await setImmediate()
  expect(ends).toEqual(Array(all + 1).fill(false))
  hangs = false
  expect(await links.push(2, file, reader)).toBe(true)
})

test.for([
  { hung: [2, 3], goOn: ['part', 'copy'] },
  { hung: [2, 3, 4, 5], goOn: ['part'] },
])('P10: keepers that hang hold up no download: %o', async ({ hung, goOn }) => {
  const time = new VirtualTime()
  const foot = { size: 1, hash: '00'.repeat(32), sums: new Uint32Array(1) }
  const reader = { foot, read: () => [Buffer.of(1)], close: async () => {} }
  const ended: string[] = []
  const openBulk = (to: number, [kind]: [string]) => ({
    write: async () => hung.includes(to) && new Promise(() => {}),
    end: async () => ended.push(kind),
  })
  const rest = { copies: { reader: async () => reader }, bulk: { openBulk }, post: () => true }
  const links = new CopyLinks({ ...systemOf(time), ...rest } as unknown as CopyLinkDeps)
  const file = 'a' as FileId
  for (let n = 0; n < 40; n++) for (const to of hung) void links.push(to, file, reader as never)
  await setImmediate()
  links.receive(9, [peerKinds.fileQuestion, 1, 1, [file, 1, 0, 1]])
  await setImmediate()
  void links.push(9, file, reader as never)
  await setImmediate()
  expect(ended).toEqual(goOn)
})
