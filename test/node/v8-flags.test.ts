import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { v8Flags } from '../../src/node/v8-flags.ts'

test('this Node knows each flag that a node gives it', () => {
  const flags = v8Flags(process.versions.v8)
  const ran = spawnSync(process.execPath, [...flags, '--eval', ''], { encoding: 'utf8' })
  expect(ran).toMatchObject({ status: 0, stderr: '' })
})

test('only Node 20 is told to compile sooner', () => {
  expect(v8Flags('11.3.244.8-node.33').join()).toContain('interrupt-budget')
  expect(v8Flags('12.4.254.21-node.33').join()).not.toContain('interrupt-budget')
})
