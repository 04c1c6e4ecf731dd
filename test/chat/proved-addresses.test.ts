import { expect, test } from 'vitest'
import { ProvedAddresses } from '../../src/chat/proved-addresses.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { anna, codes, people } from './world.ts'
import type { World } from './world.ts'

const dora = userIdFromHalves(0, 77)
const hour = 3_600_000

function newcomer(): World {
  const world = people()
  const names = { uid: dora, level: 'auth', at: world.now, tags: [], needs: ['email'] } as const
  const account = { ...names, login: 'dora', defacs: { auth: 0x7f, anon: 0 } }
  world.ask('nam:basic:dora', { kind: 'login-create', account, secret: 's', key: 'k' })
  return world
}

const code = (world: World, hash: string, purpose: 'proof' | 'reset' = 'proof') =>
  world.ask(dora, { kind: 'code-create', purpose, meth: 'email', val: 'd@example.org', hash })
const check = (world: World, hash: string, purpose: 'proof' | 'reset' = 'proof') =>
  world.ask(dora, { kind: 'code-check', purpose, meth: 'email', hash })

test('five codes in an hour, each good for a day and three wrong answers', () => {
  const world = newcomer()
  expect([1, 2, 3, 4, 5, 6].map((n) => code(world, `h${n}`))).toEqual([
    ...Array.from({ length: 5 }, () => 'ok'),
    'too-many',
  ])
  expect(check(world, 'h4')).toBe('wrong') // h5 has replaced it
  expect(check(world, 'h5')).toEqual({
    val: 'd@example.org',
    login: 'dora',
    level: 'auth',
    serial: 1,
    epoch: 0,
  })
  world.now += hour
  expect(code(world, 'h7')).toBe('ok')
  world.now += 24 * hour
  expect(check(world, 'h7')).toBe('spent')
})

test('a code that was sent while the clock was ahead uses up nothing afterwards', () => {
  const addresses = new ProvedAddresses(undefined)
  const address = { meth: 'email', val: 'd@example.org' }
  addresses.create('proof', address, 'h', 365 * 24 * hour)
  expect(addresses.pending('email', hour)).toBe(address.val)
  const daily = [1, 2, 3, 4, 5].map((n) => addresses.create('proof', address, 'h', n * 24 * hour))
  expect(daily).not.toContain('too-many')
})

test('only a proved address sets a new password, within 15 minutes', () => {
  const world = newcomer()
  expect(code(world, 'r1', 'reset')).toBe(null)
  world.ask(dora, { kind: 'proof-add', meth: 'email', val: 'd@example.org', epoch: 0 })
  expect(code(world, 'r1', 'reset')).toBe('ok')
  expect(check(world, 'r1', 'reset')).toMatchObject({ login: 'dora' })
  world.now += hour / 4
  expect(check(world, 'r1', 'reset')).toBe('spent')
})

test('a code for a new password is void when its address is given up: others may read there', () => {
  const world = newcomer()
  const address = { meth: 'email', val: 'd@example.org' }
  for (const val of [address.val, 'new@example.org'])
    world.ask(dora, { kind: 'proof-add', meth: 'email', val, epoch: 0 })
  expect(code(world, 'r1', 'reset')).toBe('ok')
  const gone = { kind: 'del', what: 'cred', cred: address, hard: false } as const
  expect(codes(world.run(dora, dora, gone, { attached: true }))).toEqual([200])
  expect(check(world, 'r1', 'reset')).toBe('none')
})

test('who never proves a required address does not keep the login name for ever', () => {
  const world = newcomer()
  world.now += 29 * hour
  expect(world.ask(dora, { kind: 'expire' })).toBe(false)
  world.now += hour
  world.isTimeInDoubt = true
  expect(world.ask(dora, { kind: 'expire' })).toBe(false)
  world.isTimeInDoubt = false
  expect(world.ask(dora, { kind: 'expire' })).toBe(true)
  expect(world.ask('nam:basic:dora', { kind: 'login-find' })).toBe(null)
  const proved = newcomer()
  proved.ask(dora, { kind: 'proof-add', meth: 'email', val: 'd@example.org', epoch: 0 })
  proved.now += 1_000 * hour
  expect(proved.ask(dora, { kind: 'expire' })).toBe(false)
})

test('an account stays if its address is required no more, or was not for a while', () => {
  const afterDays = (world: World, required: string) => {
    world.now += 100 * hour
    return world.ask(dora, { kind: 'expire', required: [required] })
  }
  expect(afterDays(newcomer(), 'email')).toBe(true)
  expect(afterDays(newcomer(), 'tel')).toBe(false)
  const online = newcomer()
  online.ask(dora, { kind: 'seen', when: online.now, ua: 'app' })
  expect(afterDays(online, 'email')).toBe(false)
  const chatting = newcomer()
  chatting.run(dora, p2pName(anna, dora), { kind: 'sub' })
  expect(afterDays(chatting, 'email')).toBe(false)
})

test('who asks for another code for a proved address sees it once', () => {
  const addresses = new ProvedAddresses(undefined)
  const address = { meth: 'email', val: 'd@example.org' }
  addresses.add(address)
  expect(addresses.create('proof', address, 'h1', 0)).toBe('ok')
  expect(addresses.list()).toEqual([{ ...address, done: true }])
})

test('a session with a lower level than its account removes no address', () => {
  const world = newcomer()
  code(world, 'h1')
  world.ask(dora, { kind: 'set-level', level: 'root', admin: 'operator' })
  const cred = { meth: 'email', val: 'd@example.org' }
  const gone = { kind: 'del', what: 'cred', cred, hard: false } as const
  expect(codes(world.run(dora, dora, gone, { attached: true, level: 'auth' }))).toEqual([403])
  expect(codes(world.run(dora, dora, gone, { attached: true, level: 'root' }))).toEqual([200])
})

test('others find a new user only when the addresses that are required now are proved', () => {
  const world = newcomer()
  const isFound = (requiredCredentials: string[], level: 'auth' | 'root' = 'auth') => {
    world.limits = { ...world.limits, requiredCredentials }
    return world.ask(dora, { kind: 'found-row', uid: anna, level }) !== null
  }
  expect(isFound(['email'])).toBe(false)
  expect([isFound(['email'], 'root'), isFound(['tel']), isFound([])]).toEqual([true, true, true])
  world.ask(dora, { kind: 'proof-add', meth: 'email', val: 'd@example.org', epoch: 0 })
  expect(isFound(['email'])).toBe(true)
})
