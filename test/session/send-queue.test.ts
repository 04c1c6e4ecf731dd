import { describe, expect, test } from 'vitest'
import { MemoryShare } from '../../src/limits.ts'
import type { Timers } from '../../src/ports.ts'
import { SendQueue } from '../../src/session/send-queue.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import type { Outlet } from '../../src/session/send-queue.ts'
import { UntakenFrames } from '../../src/session/untaken-frames.ts'

/** A socket that takes `roomBytes` before it asks to wait, and drains when told. */
class Pipe implements Outlet {
  readonly writes: Buffer[] = []
  writableLength = 0
  readonly #roomBytes: number
  #onDrain: (() => void) | null = null
  #onClose = (): void => {}
  corked = 0
  isDestroyed = false

  constructor(roomBytes = Infinity) {
    this.#roomBytes = roomBytes
  }

  write(bytes: Buffer): boolean {
    this.writes.push(bytes)
    if (this.#roomBytes === Infinity) return true
    this.writableLength += bytes.length
    return this.writableLength < this.#roomBytes
  }
  cork(): void {
    this.corked++
  }
  uncork(): void {}
  once(event: 'drain' | 'close', listener: () => void): void {
    if (event === 'close') return void (this.#onClose = listener)
    expect(this.#onDrain).toBeNull()
    this.#onDrain = listener
  }
  destroy(): void {
    this.isDestroyed = true
    this.#onClose()
  }
  drain(): void {
    this.writableLength = 0
    const listener = this.#onDrain
    this.#onDrain = null
    listener?.()
  }
  get text(): string {
    return Buffer.concat(this.writes).toString()
  }
}

class Turns {
  #soon: (() => void)[] = []
  readonly timers: Timers = {
    after: () => () => {},
    every: () => () => {},
    soon: (task) => void this.#soon.push(task),
  }
  /** Ends one turn; false when nothing was to be done. */
  turn(): boolean {
    const tasks = this.#soon
    this.#soon = []
    for (const task of tasks) task()
    return tasks.length > 0
  }
}

const frame = (text: string): Buffer => Buffer.from(text)
const wide = { frames: 1_000, bytes: 1_000_000 }

describe('one turn', () => {
  test('all frames of a turn leave in one write, in order', () => {
    const turns = new Turns()
    const flusher = new TurnFlusher(turns.timers, wide)
    const pipe = new Pipe()
    const queue = new SendQueue(pipe, flusher)
    for (const text of ['a', 'b', 'c']) expect(queue.push(frame(text))).toBe(true)
    expect(pipe.writes).toHaveLength(0)
    turns.turn()
    expect(pipe.writes.map(String)).toEqual(['abc'])
    queue.push(frame('d'))
    turns.turn()
    expect(pipe.text).toBe('abcd')
    expect(turns.turn()).toBe(false)
  })

  test('a run of frames is taken as a whole, or not at all when the queue would be half full', () => {
    const turns = new Turns()
    const flusher = new TurnFlusher(turns.timers, { frames: 8, bytes: 1_000 })
    const pipe = new Pipe()
    const queue = new SendQueue(pipe, flusher)
    const run = { frames: [frame('a'), frame('b')], bytes: 2 }
    expect([queue.pushRun(run), queue.pushRun(run)]).toEqual([true, false])
    queue.push(frame('c'))
    expect([queue.frames, flusher.memory.bytes]).toEqual([3, 3])
    turns.turn()
    expect(pipe.writes.map(String)).toEqual(['abc'])
    queue.close(true)
    expect(queue.pushRun(run)).toBe(false)
  })

  test('sockets with the same frames share one buffer; a single frame is written as it is', () => {
    const turns = new Turns()
    const flusher = new TurnFlusher(turns.timers, wide)
    const pipes = Array.from({ length: 50 }, () => new Pipe())
    const [a, b] = [frame('a'), frame('b')]
    for (const [i, pipe] of pipes.entries()) {
      const queue = new SendQueue(pipe, flusher)
      queue.push(a)
      if (i < 40) queue.push(b)
    }
    turns.turn()
    expect(new Set(pipes.slice(0, 40).map((pipe) => pipe.writes[0])).size).toBe(1)
    expect(pipes.slice(40).every((pipe) => pipe.writes[0] === a)).toBe(true)
  })

  test('lists that begin alike are not mixed up', () => {
    const turns = new Turns()
    const flusher = new TurnFlusher(turns.timers, wide)
    const [a, b, c] = [frame('a'), frame('b'), frame('c')]
    const lists = [
      [a, b],
      [a, c],
      [a, b, c],
      [a, b],
    ]
    const pipes = lists.map((list) => {
      const pipe = new Pipe()
      const queue = new SendQueue(pipe, flusher)
      for (const each of list) queue.push(each)
      return pipe
    })
    turns.turn()
    expect(pipes.map((pipe) => pipe.text)).toEqual(['ab', 'ac', 'abc', 'ab'])
  })

  test('much is written as a vector, not copied', () => {
    const turns = new Turns()
    const flusher = new TurnFlusher(turns.timers, wide)
    const pipe = new Pipe()
    const queue = new SendQueue(pipe, flusher)
    const big = Buffer.alloc(50_000)
    queue.push(big)
    queue.push(big)
    turns.turn()
    expect(pipe.corked).toBe(1)
    expect(pipe.writes.every((bytes) => bytes === big)).toBe(true)
    expect(pipe.writes).toHaveLength(2)
  })

  test('more than 200 sockets are flushed in slices', () => {
    const turns = new Turns()
    const flusher = new TurnFlusher(turns.timers, wide)
    const pipes = Array.from({ length: 450 }, () => new Pipe())
    for (const pipe of pipes) new SendQueue(pipe, flusher).push(frame('x'))
    const written: number[] = []
    while (turns.turn()) written.push(pipes.filter((pipe) => pipe.writes.length > 0).length)
    expect(written).toEqual([200, 400, 450])
  })
})

describe('a socket that does not drain', () => {
  test('keeps frames back, and goes on in order when it drains', () => {
    const turns = new Turns()
    const flusher = new TurnFlusher(turns.timers, wide)
    const pipe = new Pipe(2)
    const queue = new SendQueue(pipe, flusher)
    queue.push(frame('ab'))
    turns.turn()
    for (const text of ['c', 'd']) queue.push(frame(text))
    turns.turn()
    expect(pipe.text).toBe('ab')
    expect(queue.frames).toBe(3)
    expect(queue.bytes).toBe(4)
    pipe.drain()
    turns.turn()
    expect(pipe.text).toBe('abcd')
    pipe.drain()
    expect(queue.frames).toBe(0)
    expect(queue.bytes).toBe(0)
  })

  test.for([
    ['frames', { frames: 3, bytes: 1_000 }],
    ['bytes', { frames: 1_000, bytes: 3 }],
  ] as const)('is bounded in %s, with what the socket holds counted in', ([, bounds]) => {
    const turns = new Turns()
    const pipe = new Pipe(1)
    const queue = new SendQueue(pipe, new TurnFlusher(turns.timers, bounds))
    expect(queue.push(frame('a'))).toBe(true)
    turns.turn()
    expect(queue.push(frame('b'))).toBe(true)
    expect(queue.push(frame('c'))).toBe(true)
    expect(queue.push(frame('d'))).toBe(false)
    pipe.drain()
    turns.turn()
    expect(pipe.text).toBe('abc')
  })
})

describe('slow and not', () => {
  const bounds = { frames: 16, bytes: 1_000 }

  function queueOn(pipe: Pipe) {
    const turns = new Turns()
    let eased = 0
    const queue = new SendQueue(pipe, new TurnFlusher(turns.timers, bounds), () => void eased++)
    return { turns, queue, eased: () => eased }
  }

  test('above half of its bound while the socket waits; eased once it has drained to an eighth', () => {
    const pipe = new Pipe(1)
    const { turns, queue, eased } = queueOn(pipe)
    queue.push(frame('a'))
    turns.turn()
    for (let i = 0; i < 6; i++) queue.push(frame('b'))
    expect(queue.isSlow).toBe(false)
    queue.push(frame('c'))
    expect(queue.isSlow).toBe(true)
    pipe.drain()
    expect(queue.isSlow).toBe(true) // seven more wait
    turns.turn()
    expect([queue.isSlow, eased()]).toEqual([true, 0])
    pipe.drain()
    expect(queue.isSlow).toBe(false)
    turns.turn()
    expect(eased()).toBe(1)
  })

  test('also in bytes', () => {
    const pipe = new Pipe(1)
    const { turns, queue } = queueOn(pipe)
    queue.push(frame('x'.repeat(400)))
    turns.turn()
    expect(queue.isSlow).toBe(false)
    queue.push(frame('x'.repeat(100)))
    expect(queue.isSlow).toBe(true)
    expect(queue.push(frame('x'.repeat(499)))).toBe(true)
    expect(queue.push(frame('x'))).toBe(true)
    expect(queue.push(frame('x'))).toBe(false)
  })

  test('much in one turn is written before the turn ends, to a socket that takes it', () => {
    const pipe = new Pipe()
    const { turns, queue, eased } = queueOn(pipe)
    for (let i = 0; i < 100; i++) expect(queue.push(frame(`${i % 10}`))).toBe(true)
    expect(queue.isSlow).toBe(false)
    turns.turn()
    expect(pipe.text).toBe('0123456789'.repeat(10))
    expect(eased()).toBe(0)
  })

  test('a frame that is larger than a message may be now brings its own room, while it waits', () => {
    const pipe = new Pipe(1)
    const turns = new Turns()
    const queue = new SendQueue(pipe, new TurnFlusher(turns.timers, bounds, { largestBytes: 100 }))
    const push = (...sizes: number[]) => sizes.map((size) => queue.push(frame('x'.repeat(size))))
    expect(push(5_000)).toEqual([true])
    turns.turn()
    expect(push(...Array<number>(10).fill(100)).filter(Boolean)).toHaveLength(9)
    while (queue.bytes > 0) {
      pipe.drain()
      turns.turn()
    }
    expect(push(...Array<number>(11).fill(100)).filter(Boolean)).toHaveLength(10)
  })

  test('one frame may exceed the bound, and nothing behind it is taken until it has gone', () => {
    const pipe = new Pipe(1)
    const { turns, queue } = queueOn(pipe)
    const large = frame('x'.repeat(2_000))
    expect(queue.push(large)).toBe(true)
    turns.turn()
    expect(queue.push(frame('y'))).toBe(false)
    pipe.drain()
    expect(queue.push(frame('y'))).toBe(true)
    expect(queue.push(large)).toBe(true)
    expect(queue.push(frame('y'))).toBe(false)
  })

  test('a socket that does not drain gets 256 KiB at a time, and its progress shows', () => {
    const turns = new Turns()
    const pipe = new Pipe(1)
    const wide = { frames: 1_000, bytes: 100_000_000 }
    const queue = new SendQueue(pipe, new TurnFlusher(turns.timers, wide))
    const block = Buffer.alloc(100_000)
    for (let i = 0; i < 10; i++) queue.push(block)
    const seen: number[] = []
    for (let round = 0; round < 5; round++) {
      turns.turn()
      seen.push(pipe.writes.length)
      pipe.drain()
    }
    expect(seen).toEqual([3, 6, 9, 10, 10])
    expect(queue.progress).toBe(4)
    expect([queue.frames, queue.bytes]).toEqual([0, 0])
  })
})

test('closing writes what has gathered, or drops it; nothing follows', () => {
  for (const flushing of [true, false]) {
    const turns = new Turns()
    const pipe = new Pipe()
    const queue = new SendQueue(pipe, new TurnFlusher(turns.timers, wide))
    queue.push(frame('a'))
    queue.close(flushing)
    queue.close(true)
    expect(queue.push(frame('b'))).toBe(false)
    turns.turn()
    expect(pipe.text).toBe(flushing ? 'a' : '')
  }
})

describe('clients that take nothing', () => {
  function crowd(count: number) {
    const turns = new Turns()
    const memory = new MemoryShare(350_000, { set() {} })
    const untaken = new UntakenFrames(memory, turns.timers, { add() {} })
    const flusher = new TurnFlusher(turns.timers, wide, { untaken })
    const pipes = Array.from({ length: count }, () => new Pipe(1))
    const queues = pipes.map((pipe) => new SendQueue(pipe, flusher))
    const send = (to: number, bytes = Buffer.alloc(100_000)): void => {
      queues[to]!.push(bytes)
      while (turns.turn());
    }
    const cut = () => pipes.flatMap((pipe, at) => (pipe.isDestroyed ? [at] : []))
    return { memory, pipes, queues, send, cut }
  }

  test('above the bound of all, who has taken nothing for longest is cut', () => {
    const { pipes, send, cut } = crowd(4)
    for (const to of [0, 1, 2]) send(to)
    pipes[0]!.drain()
    send(0)
    expect(cut()).toEqual([])
    send(3)
    expect(cut()).toEqual([1])
    send(3) // it waits behind the first
    expect(cut()).toEqual([1, 2])
  })

  test('a frame that waits for many counts once, until the last socket has closed', () => {
    const { memory, pipes, queues, send, cut } = crowd(20)
    const shared = Buffer.alloc(100_000)
    for (const to of pipes.keys()) send(to, shared)
    expect(cut()).toEqual([])
    for (const queue of queues) queue.close(false)
    for (const pipe of pipes.slice(1)) pipe.destroy()
    expect(memory.bytes).toBeGreaterThan(100_000)
    pipes[0]!.destroy()
    expect(memory.bytes).toBe(0)
  })
})
