import { describe, expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { limits } from '../../src/limits.ts'
import {
  firstWindowBytes,
  leastWindowBytes,
  maxPageWaitMs,
  maxWaitingBytes,
  PageWindows,
  smallPageBytes,
} from '../../src/owner/page-windows.ts'
import { noMetrics } from '../../src/ports.ts'
import type { Link } from '../../src/ports.ts'
import { group, Scene } from '../conformance/topic.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

// Pages of history must not fill a narrow line from an owner to an edge (P10).

const fullPage = limits.historyPageBytes

/** An owner's windows before a line that carries one thing after the other. */
class Line implements Link {
  readonly time = new VirtualTime()
  readonly windows: PageWindows
  readonly leastRttMs: number
  mbit: number
  /** For each page, how long a message right behind it stood in the line's queue, ms. */
  readonly queuedMs: number[] = []
  #freeAt = 0

  constructor(mbit: number, rttMs: number) {
    this.mbit = mbit
    this.leastRttMs = rttMs
    const { time } = this
    this.windows = new PageWindows({
      linkTo: () => this,
      clock: time,
      timers: time,
      metrics: noMetrics,
    })
  }

  whenArrived(then: (hasArrived: boolean) => void): boolean {
    this.time.after(this.#freeAt - this.time.monotonic() + this.leastRttMs, () => then(true))
    return true
  }

  /** Each reader asks for one page after the other. Returns when each had all, ms. */
  read(readers: number, messages: number, messageBytes: number): number[] {
    const { time, windows } = this
    const began = time.monotonic()
    const ends: number[] = []
    const ask = (reader: string, left: number): void => {
      if (left === 0) return void ends.push(time.monotonic() - began)
      const most = Math.min(fullPage, windows.pageBytes(2))
      const count = Math.min(left, Math.ceil(most / messageBytes))
      const bytes = count * messageBytes
      const send = (): void => {
        const now = time.monotonic()
        this.#freeAt = Math.max(this.#freeAt, now) + bytes / (this.mbit * 125)
        this.queuedMs.push(this.#freeAt - now)
        this.whenArrived(() => time.soon(() => ask(reader, left - count)))
      }
      const refuse = (): void => void time.after(200, () => ask(reader, left))
      windows.offer(2, reader, { bytes, send, refuse })
    }
    for (let reader = 0; reader < readers; reader++) ask(`r${reader}`, messages)
    while (ends.length < readers && time.monotonic() - began < 600_000) time.advance(5)
    expect(ends).toHaveLength(readers)
    return ends
  }
}

describe('on a line', () => {
  test.each([
    { readers: 1, messages: 100, bytes: 80_000, mbit: 2 },
    { readers: 20, messages: 50, bytes: 20_000, mbit: 4 },
    { readers: 200, messages: 100, bytes: 1_000, mbit: 4 },
    { readers: 8, messages: 20, bytes: 80_000, mbit: 10 },
  ])(
    'P10: $readers readers of messages of $bytes bytes fill $mbit Mbit/s, and keep its queue short',
    ({ readers, messages, bytes, mbit }) => {
      const line = new Line(mbit, 40)
      const ends = line.read(readers, messages, bytes)
      expect(Math.max(...ends)).toBeLessThan((1.3 * readers * messages * bytes) / (mbit * 125))
      expect(Math.max(...line.queuedMs)).toBeLessThan(1_400)
      expect(line.queuedMs.toSorted((a, b) => a - b)[line.queuedMs.length >> 1]).toBeLessThan(700)
    },
  )

  test.each([1, 300])('that is wide, with round trips of %i ms, nobody waits long', (rttMs) => {
    const alone = new Line(1_000, rttMs)
    alone.read(1, 8, fullPage / 2)
    expect(alone.queuedMs).toHaveLength(5)
    const ends = new Line(1_000, rttMs).read(32, 8, fullPage / 2)
    expect(Math.max(...ends)).toBeLessThan(12 * rttMs + 400)
  })

  test('that was wide some time ago, the first pages are few again', () => {
    const line = new Line(1_000, 1)
    line.read(32, 8, fullPage)
    line.time.advance(10_000)
    line.mbit = 4
    line.read(32, 1, fullPage)
    expect(Math.max(...line.queuedMs)).toBeLessThan(600)
  })
})

/** A link on which nothing arrives until the test says so. */
function heldLink() {
  const awaited: ((hasArrived: boolean) => void)[] = []
  const link: Link = { leastRttMs: 1, whenArrived: (then) => awaited.push(then) > 0 }
  return { link, arrive: (hasArrived = true) => awaited.shift()?.(hasArrived) }
}

describe('while a page is under way', () => {
  function held() {
    const time = new VirtualTime()
    const { link, arrive } = heldLink()
    const linkTo = (node: number) => (node === 1 ? undefined : link)
    const windows = new PageWindows({ linkTo, clock: time, timers: time, metrics: noMetrics })
    const [sent, refused] = [[] as string[], [] as string[]]
    const offer = (reader: string, bytes: number = fullPage, to = 2): void =>
      windows.offer(to, reader, {
        bytes,
        send: () => sent.push(reader),
        refuse: () => refused.push(reader),
      })
    offer('first')
    sent.length = 0
    return { time, windows, arrive, offer, sent, refused }
  }

  test('small pages pass, and those for this node and for others', () => {
    const { offer, sent } = held()
    offer('large', smallPageBytes + 1)
    offer('small', smallPageBytes)
    offer('own', fullPage, 1)
    offer('own', fullPage, 1)
    offer('other', fullPage, 3)
    expect(sent).toEqual(['small', 'own', 'own', 'other'])
  })

  test('readers take turns, also after the link has broken', () => {
    const { offer, arrive, sent } = held()
    for (const reader of ['a', 'a', 'a', 'b', 'c']) offer(reader)
    for (let i = 1; i <= 5; i++) {
      arrive(false)
      expect(sent).toHaveLength(i)
    }
    expect(sent).toEqual(['a', 'b', 'c', 'a', 'a'])
  })

  test('once the line has proved narrow, the readers who wait share the window', () => {
    const { time, windows, offer, arrive } = held()
    for (const reader of 'ab') offer(reader)
    expect(windows.pageBytes(2)).toBe(firstWindowBytes)
    time.advance(504) // twice as long as a window may take
    arrive()
    expect(windows.pageBytes(2)).toBe(fullPage / 2 / 2)
    for (const reader of 'defghijkl') offer(reader)
    expect(windows.pageBytes(2)).toBe(leastWindowBytes)
  })

  test('so they do when half of the memory for waiting is taken', () => {
    const { windows, offer } = held()
    for (let n = 0; n <= maxWaitingBytes / fullPage / 2; n++) {
      expect(windows.pageBytes(2)).toBe(firstWindowBytes)
      offer(`r${n}`)
    }
    expect(windows.pageBytes(2)).toBe(leastWindowBytes)
  })

  test('one that has waited too long is refused, and never sent', () => {
    const { time, offer, arrive, sent, refused } = held()
    offer('early')
    time.advance(maxPageWaitMs - 1)
    offer('late')
    time.advance(1)
    arrive()
    time.advance(maxPageWaitMs)
    expect({ sent, refused }).toEqual({ sent: ['late'], refused: ['early'] })
  })

  test('one reader gets half of the memory at most', () => {
    const { time, offer, refused } = held()
    const all = maxWaitingBytes / fullPage
    for (let i = 0; i < all; i++) offer('greedy')
    offer('other')
    expect(refused).toEqual([]) // they would be asked for again at once
    time.advance(maxPageWaitMs / 2)
    expect(refused).toEqual(Array.from({ length: all / 2 }, () => 'greedy'))
  })
})

describe('between nodes', () => {
  const history: Command = { kind: 'get', query: { what: ['data'] } }
  const seqs = [12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1]

  /** Node 1 owns a group with twelve large messages. Its members are on node 2. */
  async function scene() {
    const { world, clients } = await Scene.make({ nodes: 2, owner: 1, place: () => 2 }, 2)
    const [one, two] = [clients[0]!, clients[1]!]
    for (const _ of seqs) one.publish(group, 'x'.repeat(50_000))
    await world.settle()
    for (const { got } of clients) got.length = 0
    const { link, arrive } = heldLink()
    world.links.set('1 2', link)
    return { world, one, two, arrive }
  }

  test('a page that finds no room is asked for again, however long that takes, and its reader gets all, once', async () => {
    const { world, one, two, arrive } = await scene()
    one.send(group, history)
    two.send(group, history)
    await world.settle(25 * maxPageWaitMs)
    expect([one.data(group).length, two.got]).toEqual([3, []])
    for (let i = 0; i < 30; i++) {
      arrive()
      await world.settle(50)
    }
    for (const reader of [one, two]) {
      expect(reader.data(group).map(([seq]) => seq)).toEqual(seqs)
      expect(reader.got.at(-1)).toMatchObject({ ctrl: { code: 208, params: { count: 12 } } })
    }
  })

  test('so is one for which there is no memory', async () => {
    const { world, one, arrive } = await scene()
    const many = Array.from({ length: 70 }, (_, n) => one.beside(`more${n}`))
    for (const reader of many) await reader.sub(group)
    for (const reader of many) reader.send(group, history)
    await world.settle(1_000)
    expect(world.node(1).counts.get('pages_refused_total')).toBeGreaterThan(0)
    world.links.clear()
    arrive()
    await world.settle(20_000)
    for (const reader of many) expect(reader.data(group).map(([seq]) => seq)).toEqual(seqs)
  })

  test('a page that is too large for a reader with a cursor does not travel', async () => {
    const { world, one } = await scene()
    world.links.clear()
    world.waiting.set('1 2', 0)
    const back = one.beside('back')
    back.send(group, { kind: 'sub' }, undefined, 0)
    await world.settle(1_000)
    expect(back.data(group).map(([seq]) => seq)).toEqual(seqs.toReversed())
    expect(world.waiting.get('1 2')).toBeLessThan(13 * 50_000)
  })
})
