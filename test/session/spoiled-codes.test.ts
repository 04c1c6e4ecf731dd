import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { Codes } from '../../src/session/codes.ts'
import type { CodeMessage, CodeSender } from '../../src/session/codes.ts'
import { isRefusal } from '../../src/session/refusal.ts'
import { CodePost } from '../../src/validators/code-post.ts'
import { anna } from '../chat/world.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { annasWorld } from './login-scene.ts'

const minute = 60_000

/** A stranger knows Anna's address, and has any number of network addresses. `changed`: what the owner of her account gets. */
async function scene(
  changed = (request: EntityRequest): EntityRequest[] => [request],
  hold: NonNullable<CodeSender['hold']> = () => () => {},
) {
  const w = await annasWorld()
  w.now += 60 * minute
  const order = async (name: string, request: EntityRequest) =>
    changed(request)
      .map((it) => w.ask(name, it))
      .at(-1)!
  const mails: CodeMessage[] = []
  const codes = new Codes({
    topics: { ask: order, order },
    clock: { now: () => w.now, monotonic: () => w.now },
    logger: silentLogger,
    sender: { methods: ['email'], hold, send: (mail) => mails.push(mail) > 0 },
    required: [],
    fixedCode: '',
  })
  let networks = 0
  const ask = async () => {
    codes.beginReset('basic:email:a@b.com', `network ${networks++}`, '')
    await new Promise(setImmediate)
  }
  const works = async (code = mails.at(-1)!.code) =>
    !isRefusal(await codes.whoResets(`${code}:email:a@b.com`, 'phone'))
  const attack = async (rounds: number) => {
    for (let round = 0; round < rounds; round++) {
      await ask()
      for (let n = 0; n < 3; n++) await works('wrong')
    }
  }
  return { w, codes, mails, ask, works, attack }
}

test('however often a stranger asks and guesses, the newest code works', async () => {
  const { w, mails, works, attack } = await scene()
  for (let minutes = 0; minutes < 180; minutes++, w.now += minute) {
    await attack(6)
    expect([minutes, await works()]).toEqual([minutes, true])
  }
  expect(mails.map(({ code }) => code.length).join()).toBe(
    Array(3).fill('9,9,9,9,9,20,20,20,20').join(),
  )
})

test('a short code ends with three wrong answers, also after a long one', async () => {
  const { w, mails, works, attack } = await scene()
  await attack(6)
  const long = mails.at(-1)!.code
  w.now += 15 * minute
  expect(await works(long)).toBe(false)
  w.now += 45 * minute
  await attack(1)
  expect([mails.at(-1)!.code.length, await works()]).toEqual([9, false])
})

test('no long code takes the place of a short one that works: stock apps take only those', async () => {
  const { mails, ask, works } = await scene()
  for (let n = 0; n < 6; n++) await ask()
  expect([mails.length, await works()]).toEqual([5, true])
})

test('a long code ends with its reset, and the next one comes no sooner for that', async () => {
  const { w, mails, ask, works, attack } = await scene()
  await attack(6)
  w.ask(anna, { kind: 'revoke', by: '', endsReset: true })
  await ask()
  expect([mails.length, await works()]).toEqual([6, false])
})

test('a long code is sent if its request came twice', async () => {
  const { mails, works, attack } = await scene((request) => [request, request])
  await attack(6)
  expect([mails.at(-1)!.code.length, await works()]).toEqual([20, true])
})

test('a node of 0.4.7, which offers no long code, gets five an hour', async () => {
  const { mails, attack } = await scene((request) => {
    const { longHash: _, ...known } = request as EntityRequest & { longHash?: string }
    return [known as EntityRequest]
  })
  await attack(8)
  expect(mails).toHaveLength(5)
})

test('accounts that wait to prove the same address keep no code for a password away', async () => {
  const { w, codes, mails, ask } = await scene()
  for (let n = 0; n < 4; n++) {
    const uid = userIdFromHalves(1, n + 1)
    w.account(uid)
    for (let sent = 0; sent < 5; sent++)
      await codes.begin(uid, { meth: 'email', val: 'a@b.com' }, { lang: '', address: '' })
  }
  await ask()
  expect(mails.slice(19).map(({ purpose }) => purpose)).toEqual(['proof', 'reset'])
})

test('a stranger whose network has no place in the line has no code stored that is never sent', async () => {
  const deps = { timers: new VirtualTime(), logger: silentLogger, metrics: noMetrics }
  const post = new CodePost({ tel: { webhook: 'http://127.0.0.1:1' } }, deps)
  const { codes, mails, ask, works, attack } = await scene(undefined, (_meth, network) =>
    post.hold('tel', network),
  )
  await attack(5)
  while (post.hold('tel', 'flood') !== null);
  const flooded = post.open
  for (let n = 0; n < 3; n++) codes.beginReset('basic:email:a@b.com', 'flood', '')
  await new Promise(setImmediate)
  expect(mails).toHaveLength(5)
  await ask()
  expect([mails.length, await works(), post.open]).toEqual([6, true, flooded])
})
