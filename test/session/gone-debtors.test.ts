import { expect, test } from 'vitest'
import { WorkDebts } from '../../src/edge/work-debts.ts'
import { FrameMeter } from '../../src/grpc/frame-meter.ts'
import { GrpcStream } from '../../src/grpc/grpc-stream.ts'
import { MemoryShare } from '../../src/limits.ts'
import { noMetrics } from '../../src/ports.ts'
import { RequestMemory } from '../../src/session/address-shares.ts'
import { ReadMeter } from '../../src/session/read-meter.ts'
import { RequestQueue } from '../../src/session/request-queue.ts'
import { TranslatedClient } from '../../src/session/translated-client.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

/** A node on which others wait. `payer` owes some seconds. */
function scene(payer: string) {
  const time = new VirtualTime()
  const pressure = { all: { isLate: true, isWaitedFor: true }, light() {}, heavy() {} }
  const debts = new WorkDebts({ clock: time, timers: time, metrics: noMetrics, pressure })
  time.advance(3_000)
  debts.charge(payer, 5_000)
  const flusher = new TurnFlusher(time, { frames: 10, bytes: 1_000 })
  const timers = { soon: (task: () => void) => task() }
  const requestMemory = new RequestMemory(new MemoryShare(1_000_000, { set() {} }))
  return { time, debts, flusher, clock: time, timers, requestMemory, topics: { debts } }
}
type Scene = ReturnType<typeof scene>

const pausable = { pause() {}, resume() {} }
const socket = () => ({ destroyed: false, _handle: { readStop() {} } })

/** Each makes a connection that waits for the debt, and ends it. */
const comeAndGo: Record<string, (it: Scene, payer: string) => void> = {
  'a request'(it, payer) {
    const owner = { payer, address: '', hasEnded: false }
    const queue = new RequestQueue(owner as never, pausable as never, it as never)
    queue.take(Buffer.from('{}'), 'json')
    owner.hasEnded = true
    queue.close()
  },
  'a read'(it, payer) {
    const own = socket()
    new ReadMeter(own as never, { payer }, it).add(5)
    own.destroyed = true
  },
  'a translator'({ flusher, debts }, payer) {
    const translator = () => ({ heard() {}, said() {} })
    const memory = { add() {}, isFull: () => false }
    const client = new TranslatedClient(pausable as never, flusher, translator, debts, memory)
    client.listener = { payer, closed() {} } as never
    void client.paysForQuestions(1)
    client.gone(1006)
  },
  'a connection of gRPC'(it) {
    const own = socket()
    new FrameMeter(own as never, 'here', false, it).whenPaid(() => {})
    own.destroyed = true
  },
  'a stream of gRPC'({ flusher, debts }, payer) {
    const none = (): void => {}
    const call = { ...pausable, on: none, once: none }
    const stream = new GrpcStream(call as never, {} as never, flusher, none, none)
    stream.listener = { payer, closed() {} } as never
    stream.pays(1, debts)
    stream.gone()
  },
}

test.each(Object.keys(comeAndGo))('P10: clients that have gone leave the line: %s', (kind) => {
  const payer = 'grpc here'
  const it = scene(payer)
  for (let n = 0; n < 1_000; n++) comeAndGo[kind]!(it, payer)
  expect(it.debts.waitingOf(payer)).toBeGreaterThan(0)
  expect(it.debts.waitingOf(payer)).toBeLessThan(100)
})

test('who has gone takes no turn from those who wait', () => {
  const { time, debts } = scene('ann')
  let hasGone = false
  const begun: string[] = []
  const wait = (name: string, isGone?: () => boolean) =>
    debts.whenPaid('ann', () => void begun.push(name), isGone)
  for (let n = 0; n < 500; n++) wait('gone', () => hasGone)
  wait('here')
  hasGone = true
  debts.relieve('ann', Infinity)
  time.advance(5)
  expect(begun).toEqual(['here'])
})

test('after its login a session waits for the debt of its user, and not for that of its address', () => {
  const it = scene('address')
  const begun: string[] = []
  const owner = { payer: 'address', run: (payload: Buffer) => void begun.push(String(payload)) }
  const queue = new RequestQueue(owner as never, pausable as never, it as never)
  const loggedIn = queue.begin(true, false)
  queue.take(Buffer.from('sub'), 'json')
  owner.payer = 'ann'
  it.debts.charge('ann', 55)
  loggedIn()
  expect(begun).toEqual([])
  it.time.advance(1_000)
  expect([begun, it.debts.isInDebt('address')]).toEqual([['sub'], true])
})
