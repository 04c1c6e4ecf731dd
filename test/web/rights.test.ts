import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'
import { loggedInPage } from './page-sdk.ts'

/** A method of the app as the page has it, after a build. It ends where the next one begins. */
function appMethod(name: string): (...args: unknown[]) => void {
  const script = readFileSync(join(root, 'dist/web/umd/index.prod.js'), 'utf8')
  const [method] = new RegExp(`(?<=})${name}\\(.*?}(?=handle\\w+\\()`).exec(script)!
  return runInNewContext(`({ ${method} }).${name}`)
}

test.for([
  ['handleNewChatInvitation', 'grpA', ['grpA', 'block'], 'RW'],
  ['handleToggleIncognitoMode', 'me', [true], 'JRW'],
  ['handleChangePermissions', 'grpA', ['grpA', '-W'], 'JRP'],
  ['handleChangePermissions', 'grpA', ['grpA', '-R', 'usrBen'], 'JWP'],
] as const)('rights stay if the server refuses: %j', async ([method, name, args, mode]) => {
  const { tinode, sent, answer } = loggedInPage([])
  const topic = tinode.getTopic(name)
  const rights = { want: 'JRWP', given: 'JRWP' }
  topic.setAccessMode(rights)
  answer.code = 503
  await new Promise((handleError) =>
    appMethod(method).call({ tinode, handleError, setState: () => {} }, ...args),
  )
  expect(sent).toMatchObject([{ set: { topic: name, sub: { mode } } }])
  expect(topic.getAccessMode().jsonHelper()).toMatchObject(rights)
})
