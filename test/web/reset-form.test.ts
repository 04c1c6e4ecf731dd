import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { longCodeDigits } from '../../src/session/codes.ts'
import { root } from '../tidy-scan.ts'

test('the form for a new password takes a long code', () => {
  const parts = join(root, 'dist/web/umd')
  const lengths = readdirSync(parts)
    .map((name) => readFileSync(join(parts, name), 'utf8'))
    .filter((text) => text.includes('"password-reset-form"'))
    .map((text) => Number(/"enter-confirmation-code",.*?maxLength:(\d+)/.exec(text)![1]))
  expect(new Set(lengths)).toEqual(new Set([longCodeDigits]))
})
