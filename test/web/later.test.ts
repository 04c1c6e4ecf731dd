import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'

/** An element of the page, as far as `later.js` uses it. */
class Drawn {
  children: unknown[] = []
  textContent = ''
  role = ''
  ariaBusy = 'false'
  isOpen = false
  style = {}
  click = async (): Promise<void> => {}
  addEventListener = (_: string, click: () => Promise<void>) => void (this.click = click)
  replaceChildren = (...children: unknown[]) => void (this.children = children)
  showPopover = () => void (this.isOpen = true)
  hidePopover = () => void (this.isOpen = false)
  matches = () => this.isOpen
  getBoundingClientRect = () => ({})
  append() {}
  before() {}
  focus() {}
  setAttribute() {}
}

/**
 * The panel, with a message whose time is `at`; the time is 0. `codes`: the answers to the attempts to delete it, of which 0
 * is lost. Returns what is there after a click on `button`.
 */
async function afterClick(button: string, at: number, codes: number[]) {
  const drawn: Drawn[] = []
  const timers: (() => void)[] = []
  const scheduled = [{ id: 'a', topic: 'grpA', time: new Date(at).toISOString(), content: 'Tea?' }]
  const tinode: any = { _connection: {} }
  tinode._connection.sendText = (text: string) => {
    const { get, del } = JSON.parse(text)
    const code = get ? 200 : codes.shift()
    if (!code) return timers.pop()!()
    tinode.onCtrlMessage({ id: (get ?? del).id, code, params: { scheduled } })
  }
  const flotilla: any = {
    make: (_: string, properties: object, ...children: unknown[]) =>
      drawn[drawn.push(Object.assign(new Drawn(), properties, { children })) - 1],
    say: String,
    explain: ({ code }: { code: number }) => `${code}`,
    serverNow: () => 0,
    closesByEscape: () => {},
    delays: { offered: () => [{}], fieldText: String, timeText: String },
    app: { tinode },
    chat: { state: { topic: 'grpA' } },
  }
  const React = { createElement: (_: string, properties: object) => properties }
  runInNewContext(readFileSync(join(root, 'web/later.js'), 'utf8'), {
    window: { flotilla, React, tinode: { Drafty: { toPlainText: String } } },
    document: { getElementById: () => null, documentElement: {} },
    setTimeout: (task: () => void) => timers.push(task),
    clearTimeout: () => {},
  })
  const field = { state: { message: '' }, setState: (it: object) => Object.assign(field.state, it) }
  flotilla.laterButton(field).onClick({ preventDefault: () => {}, currentTarget: new Drawn() })
  await expect.poll(() => drawn[0]!.ariaBusy).toBe('false')
  do await drawn.find(({ children }) => children[0] === button)!.click()
  while (codes.length > 0)
  return [field.state.message, drawn.find(({ role }) => role === 'alert')!.textContent]
}

test.for<[string, string, number, number[], string, string]>([
  ['Edit', 'all goes well', 60_000, [200], 'Tea?', ''],
  ['Edit', 'an answer is lost', 60_000, [0, 404], 'Tea?', ''],
  ['Edit', 'nobody knows what has happened', 60_000, [504], 'Tea?', '504'],
  ['Edit', 'it takes a second click', 60_000, [0, 0, 0, 404], 'Tea?', ''],
  ['Delete', 'an answer is lost', 60_000, [0, 404], '', ''],
  ['Delete', 'it may have been sent', 0, [0, 404], '', '404'],
])('"%s" of a scheduled message, if %s', async ([button, , at, codes, text, problem]) => {
  expect(await afterClick(button, at, codes)).toEqual([text, problem])
})
