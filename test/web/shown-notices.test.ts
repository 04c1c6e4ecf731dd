import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'

interface Notice {
  readonly body: string
  readonly tag: string
  readonly data: { readonly seq: number }
}

/** The worker of a page in `scope`, with windows that show these addresses. */
function worker(scope: string, windows: readonly string[]) {
  const did: string[] = []
  const listeners: Record<string, (event: object) => void> = {}
  const clients = {
    matchAll: async () =>
      windows.map((url) => ({
        url,
        navigate: async (to: string) => did.push(`${url} goes to ${to}`),
        focus: async () => did.push(`${url} comes to the front`),
      })),
    openWindow: async (to: string) => did.push(`new window at ${to}`),
  }
  const open = new Map<string, { readonly data: { readonly seq: number } }>()
  const registration = {
    scope,
    showNotification: async (title: string, notice: Notice) => {
      open.set(notice.tag, notice)
      did.push(`${title} | ${notice.body} | ${notice.tag}`)
    },
    getNotifications: async ({ tag }: { tag: string }) => (open.has(tag) ? [open.get(tag)] : []),
  }
  const self = {
    addEventListener: (name: string, run: (event: object) => void) => (listeners[name] = run),
    clients,
    navigator: {},
    registration,
  }
  runInNewContext(readFileSync(join(root, 'web/service-worker.js'), 'utf8'), { self, URL })
  return async (name: string, event: object): Promise<string[]> => {
    let done: Promise<unknown> = Promise.resolve()
    listeners[name]!({ ...event, waitUntil: (work: Promise<unknown>) => (done = work) })
    await done
    return did.splice(0)
  }
}

const click = { notification: { data: { topic: 'grpOne' }, close: () => undefined } }

test('a notice is shown as the server has worded it', async () => {
  const notice = { topic: 'grpOne', seq: 7, title: 'Lunch', text: 'Ann: hungry?', at: 1, badge: 2 }
  const happen = worker('https://a.example/', [])
  const shown = await happen('push', { data: { json: () => notice } })
  expect(shown).toEqual(['Lunch | Ann: hungry? | grpOne'])
  const earlier = { ...notice, seq: 6, text: 'Ann: hello' }
  expect(await happen('push', { data: { json: () => earlier } })).toEqual([])
  const later = { ...notice, seq: 8, text: 'Ann: now!' }
  expect(await happen('push', { data: { json: () => later } })).toEqual([
    'Lunch | Ann: now! | grpOne',
  ])
})

test.for(['https://a.example/', 'https://a.example/team/chat/'])(
  'a click on a notice of the page at %s opens the chat there',
  async (scope) => {
    const other = 'https://a.example.org/else'
    expect(await worker(scope, [other])('notificationclick', click)).toEqual([
      `new window at ${scope}#/grpOne?notice=1`,
    ])
    expect(await worker(scope, [other, `${scope}#/x`])('notificationclick', click)).toEqual([
      `${scope}#/x goes to ${scope}#/grpOne?notice=1`,
      `${scope}#/x comes to the front`,
    ])
  },
)
