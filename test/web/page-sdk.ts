import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { root } from '../tidy-scan.ts'

/** The SDK as the page has it, after a build. `globals`: what else it finds in the browser. */
export function pageSdk<T>(globals: object = {}): T {
  const script = readFileSync(join(root, 'dist/web/umd/tinode.prod.js'), 'utf8')
  const page: { TextDecoder: unknown; Intl: unknown; tinode?: T } = {
    TextDecoder,
    Intl,
    ...globals,
  }
  runInNewContext(script, page)
  return page.tinode!
}

/** A storage of the browser. */
export function storage(items: Record<string, string> = {}) {
  return {
    getItem: (name: string) => items[name] ?? null,
    setItem: (name: string, value: string) => void (items[name] = value),
    removeItem: (name: string) => void delete items[name],
  }
}

/** A client of that SDK, without a server and without a store. `request`: its `XMLHttpRequest`. */
export function pageClient(globals: object = {}, request: unknown = class {}): any {
  const { Tinode } = pageSdk<any>({
    setTimeout: () => {},
    clearTimeout: () => {},
    console,
    indexedDB: { deleteDatabase: () => ({}) },
    ...globals,
  })
  Tinode.setNetworkProviders(class {}, request)
  return new Tinode({ appName: 'test', host: 'h', apiKey: 'k', transport: 'ws' })
}

/**
 * A page with these scripts of ours, logged in, with `grpA` open. `sent`: its requests, to which the server says `answer.code`.
 * `said`: what the app has shown of errors. `globals` are those of the scripts.
 */
export function loggedInPage(scripts: readonly string[], globals: object = {}, ofSdk: object = {}) {
  const [sent, said, answer] = [[] as any[], [] as string[], { code: 200, text: 'ok' }]
  const flotilla: any = {
    say: (text: string, values?: { reason: string }) =>
      text.replace('{reason}', `${values?.reason}`),
    explain: ({ text }: typeof answer) => text,
    inShape: (it: unknown) => it,
    open: 'grpA',
    openChat: () => flotilla.open,
  }
  const tinode = pageClient({ flotilla, ...ofSdk })
  Object.assign(tinode, { _authenticated: true, _myUID: 'usrAnn', _serverInfo: {} })
  tinode._connection.sendText = (text: string) => {
    sent.push(JSON.parse(text))
    const [{ id, topic }] = Object.values<any>(sent.at(-1))
    const ctrl = { id, topic, ...answer, params: { seq: sent.length } }
    tinode._connection.onMessage(JSON.stringify({ ctrl }))
  }
  flotilla.app = { tinode, state: {}, handleError: (text: string) => said.push(text) }
  const window = Object.assign(new EventTarget(), {
    flotilla,
    tinode: { Tinode: tinode.constructor },
  })
  const page = { window, crypto, location: { hash: '#/grpA' }, setInterval: () => {}, ...globals }
  for (const script of scripts)
    runInNewContext(readFileSync(join(root, 'web', script), 'utf8'), page)
  return { flotilla, tinode, sent, said, answer, window }
}

/** A method of the app as the page has it, after a build. It ends where the next one begins. `globals`: the constants that it reads. */
export function appMethod(name: string, globals = {}): (...args: unknown[]) => void {
  const script = readFileSync(join(root, 'dist/web/umd/index.prod.js'), 'utf8')
  const [method] = new RegExp(`(?<=})${name}\\(.*?}(?=(handle\\w+|render|static \\w+)\\()`).exec(
    script,
  )!
  return runInNewContext(`({ ${method} }).${name}`, globals)
}
