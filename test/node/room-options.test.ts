import { expect, test } from 'vitest'
import { nodeConfig, noOverrides, resolveCluster } from '../../src/config/config.ts'
import type { NodeConfig } from '../../src/config/config.ts'
import type { Profile } from '../../src/config/cluster-file.ts'
import type { Options } from '../../src/config/options.ts'
import type { NodeDeps } from '../../src/node/running-node.ts'
import { peerSettings, sessionOptions } from '../../src/node/room-options.ts'

test.for<[Profile, Options['sign-up'] | undefined, string]>([
  ['development', undefined, 'open'],
  ['production', undefined, 'invitation'],
  ['production', 'open', 'open'],
  ['development', 'closed', 'closed'],
])('sign-up in %s, set to %s: %s', ([profile, set, signUp]) => {
  const self = { name: 'n1', peer: 'h:1', client: 'h:2', admin: 'h:3', data: 'n1' }
  const cluster = { name: 'c', profile, replicationFactor: 1, secretFile: 's' }
  const file = { cluster, nodes: [self], options: set === undefined ? {} : { 'sign-up': set } }
  const config = nodeConfig(resolveCluster(file, '/c.json', noOverrides), 'n1', 'c.json')
  const deps = { shares: {}, version: '1' } as NodeDeps
  expect(sessionOptions(config, deps)).toMatchObject({ signUp })
})

test('a link counts as slow above half an election timeout', () => {
  const config = { options: { 'tick-ms': 100, 'election-ticks': 12 } } as NodeConfig
  expect(peerSettings(config, { shares: {} } as NodeDeps)).toMatchObject({ slowRttMs: 600 })
})
