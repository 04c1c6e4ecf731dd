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
