import { mkdtempSync, openSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { MetaState } from '../../src/meta/meta-state.ts'
import { readKnownMembers, rememberMembers } from '../../src/placement/known-members.ts'
import { silentLogger } from '../../src/ports.ts'

vi.mock('node:fs', async (original) => {
  const fs = await original<{ openSync: typeof openSync }>()
  return { ...fs, openSync: vi.fn(fs.openSync) }
})

const state = { members: [{ index: 1, name: 'n1', address: 'a:1' }] } as unknown as MetaState

/** The next file cannot be opened. */
function failingOnce(code: string) {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-members-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  const remember = rememberMembers(data, null, silentLogger)
  vi.mocked(openSync).mockImplementationOnce(() => {
    throw Object.assign(new Error(code), { code })
  })
  return { data, remember }
}

test.for(['ENOSPC', 'EMFILE', 'ENFILE'])('after %s the members are written later', (code) => {
  const { data, remember } = failingOnce(code)
  expect(remember(state)).toBe(false)
  expect(readKnownMembers(data)).toBeNull()
  expect([remember(state), remember(state)]).toEqual([true, true])
  expect(readKnownMembers(data)).toEqual([{ index: 1, name: 'n1', peer: 'a:1' }])
})

test('P11: a disk that fails to write the members is not passed over', () => {
  expect(() => failingOnce('EIO').remember(state)).toThrow('EIO')
})
