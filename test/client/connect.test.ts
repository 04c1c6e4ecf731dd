import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'

test('a client that reaches no node keeps nothing of a wait that is over', async () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const client = new FlotillaClient({ addresses: ['127.0.0.1:1'] })
  const tryOnce = async () => new WeakRef(await client.connect(0))
  const outcome = await tryOnce()
  await nextTurn() // a weak reference holds for the rest of its turn
  collect()
  const kept = outcome.deref()
  client.close()
  expect(kept).toBeUndefined()
})
