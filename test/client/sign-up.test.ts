import { expect, onTestFinished, test } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import { FakeCluster, type FakeNode } from './fake-server.ts'

/** The first `{acc}` meets `fault`. */
async function signUp(fault: ReturnType<FakeNode['fault']>, row?: string) {
  const cluster = new FakeCluster()
  const node = await cluster.start()
  const options = { addresses: [node.address], apiKey: cluster.apiKey, requestTimeoutMs: 500 }
  const client = new FlotillaClient(options)
  onTestFinished(() => {
    client.close()
    cluster.stop()
  })
  const faults = [fault]
  node.fault = (verb) => (verb === 'acc' ? faults.shift() : undefined)
  node.names = row
  await client.connect()
  const { kind, code } = await client.createAccount({ login: 'ann', password: 'secret' })
  return { kind, code, user: client.user }
}

test.for([
  [503, 'no-owner'],
  [503, 'queue-full'],
  [504, 'no-answer'],
  ['silent', undefined],
  ['close', undefined],
] as const)('a sign-up that meets %s %s goes again', async ([fault, row]) => {
  expect(await signUp(fault, row)).toEqual({ kind: 'ok', code: 200, user: 'usrann00000000' })
})

test.for([409, 429])('one that gets %i does not', async (code) => {
  expect(await signUp(code)).toEqual({ kind: 'fail', code, user: null })
})
