import { expect, test } from 'vitest'
import { editedBy } from '../../src/chat/edits.ts'
import { invitesToCall } from '../../src/chat/media-call.ts'

test.for([
  [String.raw`{"\u0072eplace":":3"}`, 3, false],
  [String.raw`{"webrt\u0063":"started"}`, 0, true],
  [String.raw`{"mime":"caf\u00e9"}`, 0, false],
] as const)('the rules read the head %s as its receivers do', ([head, edited, isCall]) => {
  expect([editedBy(head), invitesToCall(head)]).toEqual([edited, isCall])
})
