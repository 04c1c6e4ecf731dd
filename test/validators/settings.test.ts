import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readCodeSettings } from '../../src/validators/settings.ts'
import { textFor } from '../../src/validators/texts.ts'

const good = { subject: 'Code', text: 'Your code is {code}' }

test.for([
  ['the code itself', { en: { proof: good } }, null],
  ['no code', { en: { proof: { ...good, text: '{Code}' } } }, 'must be a text with {code} in it'],
  ['a name as language', { german: { proof: good } }, 'an unknown field "german"'],
  ['a misspelt purpose', { de: { prof: good } }, 'an unknown field "prof"'],
  ['a misspelt part', { de: { proof: { ...good, txt: '' } } }, 'an unknown field "txt"'],
] as const)('own texts with %s', ([, texts, fault]) => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-texts-'))
  const path = join(dir, 'codes.json')
  writeFileSync(path, JSON.stringify({ texts }))
  try {
    if (fault === null) expect(readCodeSettings(path)).toEqual({ texts })
    else expect(() => readCodeSettings(path)).toThrow(fault)
  } finally {
    rmSync(dir, { recursive: true })
  }
})

test.for(['de-AT', 'de_AT', 'DE-at'])('a text for %s is found, however apps write it', (lang) => {
  const texts = { de_AT: { proof: good } }
  expect(textFor(texts, { lang, purpose: 'proof', code: '7' }).text).toBe('Your code is 7')
})

test.for([
  ['smtps://chat:ab/cd@mail.example.org', false],
  ['smtps://chat:12/cd@mail.example.org', false],
  ['smtps://chat:12#cd@mail.example.org', false],
  ['smtps://chat:12?cd@mail.example.org', false],
  ['smtp://', false],
  ['smtps://chat@example.org:ab%2Fcd@mail.example.org:465/', true],
  ['smtp://localhost:25?ignoreTLS=true', true],
] as const)('the mail server %s is taken: %s', ([smtp, isTaken]) => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-smtp-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const path = join(dir, 'codes.json')
  writeFileSync(path, JSON.stringify({ email: { smtp, from: 'chat@example.org' } }))
  if (isTaken) return expect(readCodeSettings(path).email?.smtp).toBe(smtp)
  expect(() => readCodeSettings(path)).toThrow('%2F')
  expect(() => readCodeSettings(path)).not.toThrow('cd@')
})

test.for([
  ['chat@example.org', true],
  ['Chat <chat@localhost>', true],
  ['"Chat @ Work" <chat@example.org>', true],
  ['Chat @ Work <chat@example.org>', false],
  ['<chat@example.org> Chat', false],
  ['noreply', false],
] as const)('the sender %s is taken: %s', ([from, isTaken]) => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-smtp-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const path = join(dir, 'codes.json')
  writeFileSync(path, JSON.stringify({ email: { smtp: 'smtp://localhost', from } }))
  if (isTaken) expect(readCodeSettings(path).email?.from).toBe(from)
  else expect(() => readCodeSettings(path)).toThrow('email.from must be an address')
})
