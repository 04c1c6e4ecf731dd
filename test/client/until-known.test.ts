import { expect, test } from 'vitest'
import { realClientDeps } from '../../src/client/client-deps.ts'
import type { CallOutcome } from '../../src/client/outcome.ts'
import { untilDecided, untilKnown } from '../../src/client/until-known.ts'
import { VirtualTime } from '../group/virtual-time.ts'

const ok = { kind: 'ok', code: 202, text: 'accepted', topic: 'slf', params: {} } as const
const lost = { kind: 'unknown', code: 0, text: 'connection lost' } as const
const refused = (code: number) => ({ kind: 'fail', code, text: 'no', params: {} }) as const

/** P3: another name after an attempt that may have been carried out would store the message twice. */
test.each<[string, boolean, CallOutcome[], string[], string]>([
  ['answers are lost', true, [lost, lost, ok], ['a', 'a', 'a'], 'ok'],
  ['it is refused', true, [refused(403)], ['a'], 'fail'],
  [
    'it is refused, and the first answer was lost',
    true,
    [lost, refused(403)],
    ['a', 'a'],
    'unknown',
  ],
  ['it is one too many', true, [refused(429)], ['a'], 'fail'],
  [
    'too many, and the first answer was lost',
    true,
    [lost, refused(429), ok],
    ['a', 'a', 'a'],
    'ok',
  ],
  ['the clock of the device was ahead', false, [refused(400), ok], ['a', 'b'], 'ok'],
  ['that, and the first answer was lost', false, [lost, refused(400)], ['a', 'a'], 'unknown'],
])('%s: under which names it is sent', async (_what, isTimeKnown, answers, names, kind) => {
  const sent = { producer: 'a', isTimeKnown }
  const used: string[] = []
  const attempt = async (): Promise<CallOutcome> => {
    used.push(sent.producer)
    return answers[used.length - 1]!
  }
  const renewed = () => ({ producer: 'b', isTimeKnown: true })
  const outcome = await untilKnown(attempt, sent, renewed, realClientDeps, 10_000)
  expect([outcome.kind, used]).toEqual([kind, names])
})

test.for([
  [refused(507), { kind: 'fail', code: 507 }],
  [lost, { kind: 'unknown' }],
] as const)('after %j and 30 s of refusals, the outcome is %j', async ([first, outcome]) => {
  const time = new VirtualTime()
  const answers = [first]
  const deps = { ...realClientDeps, clock: time, timers: time }
  const ended = untilDecided(async () => answers.shift() ?? refused(507), deps)
  await time.advance(32_000)
  expect(await ended).toMatchObject(outcome)
})
