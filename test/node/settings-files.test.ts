import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { readTurnSecret } from '../../src/node/settings-files.ts'

const dir = mkdtempSync(join(tmpdir(), 'flotilla-settings-files-'))
afterAll(() => rmSync(dir, { recursive: true }))

test.for(['utf8', 'utf16le'] as const)(
  'the secret for TURN, saved by Windows in %s',
  (encoding) => {
    writeFileSync(join(dir, 'turn'), '\ufeffs3cret\r\n', encoding)
    expect(readTurnSecret(join(dir, 'turn'))).toBe('s3cret')
  },
)
