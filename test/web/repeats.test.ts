import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'

const built = (file: string) => readFileSync(join(root, 'dist/web', file), 'utf8')

test.for([
  ['keydown', { key: 'Enter', repeat: false }, 'input', true],
  ['keydown', { key: 'Enter', repeat: true }, 'input', false],
  ['keydown', { key: 'Enter', repeat: true }, 'textarea', true],
  ['keydown', { key: 'Backspace', repeat: true }, 'input', true],
  ['click', { detail: 1 }, '.dialog-buttons button', true],
  ['click', { detail: 2 }, '.dialog-buttons button', false],
  ['click', { detail: 2 }, 'button', true],
] as const)('a %s with %o at %s acts: %s', ([type, more, place, acts]) => {
  const window = Object.assign(new EventTarget(), { closest: (it: string) => it === place })
  runInNewContext(built('umd/repeats.js'), { window })
  const event = Object.assign(new Event(type, { cancelable: true }), more)
  expect(window.dispatchEvent(event)).toBe(acts)
})

test('the page loads the script', () => {
  expect(built('index.html')).toContain('umd/repeats.js')
})
