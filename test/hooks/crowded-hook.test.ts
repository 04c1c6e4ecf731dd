import { afterEach, expect, test, vi } from 'vitest'
import type { PubCommand } from '../../src/chat/command.ts'
import { BeforeHook } from '../../src/hooks/before-hook.ts'
import { HttpSender } from '../../src/hooks/http-sender.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { FairQueue } from '../../src/limits.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { VirtualTime } from '../group/virtual-time.ts'

afterEach(() => void vi.restoreAllMocks())

/** A hook that refuses everything after `answerMs`, behind 256 connections. The time of a request runs while it waits for one. */
function crowded(answerMs: number) {
  const time = new VirtualTime()
  const sockets = new FairQueue(256, noMetrics.gauge('', ''))
  vi.spyOn(HttpSender.prototype, 'post').mockImplementation(
    (_url, { withinMs }) =>
      new Promise((resolve, reject) => {
        time.after(withinMs, () => reject(new Error('too late')))
        sockets.add('', (done) => {
          time.after(answerMs, () => {
            done()
            resolve({ status: 200, retryAfterMs: null, body: '{"refuse":"no"}' })
          })
        })
      }),
  )
  const deps = { clock: time, timers: time, logger: silentLogger, metrics: noMetrics }
  const hook = new BeforeHook({ url: '', secret: 'whsec_AAAA', onFailure: 'accept' }, deps)
  const command = { kind: 'pub', head: null, content: '"hello"' } as PubCommand
  /** The verdicts, as they come. */
  const ask = (count: number, from: (n: number) => string): string[] => {
    const kinds: string[] = []
    for (let n = 0; n < count; n++) {
      void hook
        .ask('grpLunch' as TopicName, from(n) as UserId, command)
        .then(({ kind }) => kinds.push(kind))
    }
    return kinds
  }
  return { time, hook, ask }
}

test.for([1, 10, 1_000])('a flood of %i accounts gets nothing past the hook', async (accounts) => {
  const { time, ask } = crowded(600)
  const kinds = ask(1_000, (n) => `usr${n % accounts}`)
  await time.advance(2_000)
  expect(new Set(kinds)).toEqual(new Set(['refuse', 'unknown']))
  expect(kinds).toHaveLength(1_000)
  const later = ask(256, (n) => `usr${n}`)
  await time.advance(600)
  expect(later).toEqual(Array(256).fill('refuse')) // no place was lost
})

test('a busy user gets all answers, and nobody waits for them', async () => {
  const { time, ask } = crowded(600)
  const [bot, ann] = [ask(256, () => 'bot'), ask(1, () => 'ann')]
  await time.advance(600)
  expect(ann).toEqual(['refuse'])
  await time.advance(600)
  expect(bot).toEqual(Array(256).fill('refuse'))
})

test('a node that stops neither asks about what has waited, nor accepts it', async () => {
  const { time, hook, ask } = crowded(600)
  ask(256, (n) => `usr${n}`)
  await time.advance(0)
  const ann = ask(1, () => 'ann')
  hook.close()
  await time.advance(2_000)
  expect(ann).toEqual(['unknown'])
})
