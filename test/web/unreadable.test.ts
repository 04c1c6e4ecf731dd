import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'

function fail(): unknown {
  throw new Error('on purpose')
}

test('what the SDK fails to make of a message does not reach the app', () => {
  const Drafty = { format: fail, preview: fail, getDownloadUrl: fail }
  const React = { Component: Object, createElement: (...all: unknown[]) => all.at(-1) }
  runInNewContext(readFileSync(join(root, 'web/unreadable.js'), 'utf8'), {
    window: { flotilla: { say: (text: string) => text }, React, tinode: { Drafty } },
  })
  expect(Drafty.format()).toBe('This message cannot be shown.')
  expect(Drafty.preview()).toBe('This message cannot be shown.')
  expect(Drafty.getDownloadUrl()).toBeNull()
})
