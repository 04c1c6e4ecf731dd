import { expect, test } from 'vitest'
import { appMethod, loggedInPage } from './page-sdk.ts'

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
