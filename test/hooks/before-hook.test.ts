import { expect, test } from 'vitest'
import type { PubCommand } from '../../src/chat/command.ts'
import { AskedTopics } from '../../src/hooks/asked-topics.ts'
import { BeforeHook, verdictOf } from '../../src/hooks/before-hook.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { realSystem } from '../../src/node/system.ts'
import { silentLogger } from '../../src/ports.ts'
import { countingMetrics } from '../session/counting-metrics.ts'
import { World } from '../topic/world.ts'
import { HookServer } from './hook-server.ts'
import type { HookAnswer } from './hook-server.ts'

const command = { kind: 'pub', head: null, content: '"hello"' } as PubCommand
const useless: Readonly<Record<string, HookAnswer>> = {
  'does not answer': 'hang',
  'answers 500': 500,
  redirects: { status: 302, headers: { location: 'http://127.0.0.1:1/' } },
  'answers no JSON': { status: 200, body: '<html>' },
  'nests deeper than clients may': {
    status: 200,
    body: `{"content":${'['.repeat(40)}${']'.repeat(40)}}`,
  },
  'answers too much': { status: 200, body: `${' '.repeat(5_000_000)}{"refuse":"no"}` },
  'answers something else': { status: 200, body: '{"refuse":true}' },
}

test.for(Object.entries(useless))('a hook that %s', async ([, answer]) => {
  await using server = await HookServer.start()
  server.answer = () => answer
  const counts = new Map<string, number>()
  const deps = { ...realSystem(() => {}), logger: silentLogger, metrics: countingMetrics(counts) }
  const { url, secret } = server
  const deadlineMs = answer === 'hang' ? 200 : 3_000
  const ask = async (onFailure: 'accept' | 'refuse') => {
    const hook = new BeforeHook({ url, secret, deadlineMs, onFailure }, deps)
    const verdict = await hook.ask('grpLunch' as TopicName, 'usrFYHpffQQIhE' as UserId, command)
    hook.close()
    return verdict
  }
  expect(await ask('accept')).toEqual({ kind: 'accept', command })
  expect(await ask('refuse')).toEqual({ kind: 'unknown' })
  expect(counts.get('publishes_failed_total')).toBe(1)
  if (answer !== 'hang') expect(server.requests).toBe(2)
})

test('null in an answer says nothing', () => {
  const sent = { ...command, head: '{"reply":"3"}' }
  const verdict = verdictOf('{"refuse":null,"content": null ,"head":null}', sent)
  expect(verdict).toEqual({ kind: 'accept', command: sent })
})

test('the error about an answer that is no JSON does not quote it: it may be the message', () => {
  expect(() => verdictOf('{"content": private}', command)).toThrow(/^its answer is no JSON$/)
})

test.for(['ask', 'order'] as const)('with a hook, `%s` keeps its deadline', async (verb) => {
  const world = new World(1) // no partition has an owner
  const { hub, clock } = world.node(1)
  const topics = new AskedTopics(hub, { ask: async () => ({ kind: 'unknown' }) }, clock)
  let hasEnded = false
  void topics[verb]('inv:all', { kind: 'invitation-list' }, clock.monotonic() + 100).then(
    () => (hasEnded = true),
  )
  await world.settle(200)
  expect(hasEnded).toBe(true)
})
