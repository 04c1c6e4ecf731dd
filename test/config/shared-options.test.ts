import { expect, test } from 'vitest'
import { defaultOptions } from '../../src/config/options.ts'
import { sharedSettings } from '../../src/config/shared-options.ts'

test('only what must be the same on every node is told, and of a path only that there is one', () => {
  expect(sharedSettings(defaultOptions())).toEqual({})
  const own = { 'tick-ms': 60, 'client-tls-cert': '/own' }
  const shared = {
    'sign-up': 'open',
    hooks: '/etc/hooks.json',
    'allowed-reactions': ['+', '-'],
  } as const
  expect(sharedSettings({ ...defaultOptions(), ...own, ...shared })).toEqual({
    'sign-up': 'open',
    hooks: 'set',
    'allowed-reactions': '+,-',
  })
})

test('nodes compare who gets in, and for how long', () => {
  const ways = {
    'login-providers': '/a.json',
    'anonymous-sign-up': 'yes',
    'token-lifetime-s': 60,
  } as const
  const told = sharedSettings({ ...defaultOptions(), ...ways })
  expect(Object.keys(told).toSorted()).toEqual(Object.keys(ways).toSorted())
})

test('what decides how long things are kept is told, because one node that differs deletes them', () => {
  const kept = {
    'backup-every-s': 3_600,
    'backup-keep': 90,
    'backup-key-file': '/etc/key',
    'file-grace-s': 86_400,
    'delivery-keep-bytes': 2 ** 28,
    'delivery-keep-s': 1_000_000,
  }
  const told = sharedSettings({ ...defaultOptions(), ...kept })
  expect(Object.keys(told).toSorted()).toEqual(Object.keys(kept).toSorted())
})
