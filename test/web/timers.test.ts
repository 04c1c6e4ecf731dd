import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'
import { pagePart } from './page-part.ts'
import { pageClient } from './page-sdk.ts'

/** A chat whose messages go after a minute, from number 2 on. Message n is written at second n. */
function chatWith(messages: readonly (readonly [content: string, replace?: string])[]) {
  const tinode = pageClient()
  const stored = new Set<number>()
  tinode.isAuthenticated = () => true
  tinode._db.addMessage = ({ seq }: { seq: number }) => stored.add(seq)
  tinode._db.remMessages = (_: string, seq: number) => stored.delete(seq)
  const chat = tinode.getTopic('grpA')
  delete chat._new // the list of chats has it
  chat._processMetaAux({ keep: 60, keeping: { from: 2, since: 0 } })
  messages.forEach(([content, replace], i) => {
    const seq = i + 1
    chat._routeData({ seq, ts: new Date(seq * 1_000), from: 'usrA', head: { replace }, content })
  })
  let now = 0
  let sweep = (): void => undefined
  const flotilla = {
    ...pagePart<object>('expiry.js'),
    app: { tinode },
    reacted: {},
    showRemoval: () => undefined,
    make: () => ({ setAttribute: () => undefined }),
    closesByEscape: () => undefined,
    serverNow: () => now,
  }
  runInNewContext(readFileSync(join(root, 'web/timers.js'), 'utf8'), {
    window: { flotilla, React: {}, tinode: { Tinode: tinode.constructor } },
    setInterval: (each: () => void) => (sweep = each),
  })
  return (second: number) => {
    now = second * 1_000
    sweep()
    const shown: string[] = []
    chat.messages(({ content }: { content: string }) => shown.push(content))
    return { shown, stored: [...stored], preview: chat.latestMessage()?.content }
  }
}

test.for([true, false])('edits go with their message (they were shown: %s)', (wereShown) => {
  const at = chatWith([['old'], ['a'], ['b'], ['a2', ':2'], ['a3', ':2']])
  if (wereShown) expect(at(61).shown).toEqual(['old', 'a3', 'b'])
  expect(at(62)).toEqual({ shown: ['old', 'b'], stored: [1, 3], preview: 'b' })
  expect(at(63)).toEqual({ shown: ['old'], stored: [1], preview: 'old' })
})

test('an edit stays as long as its message, as on the server', () => {
  const at = chatWith([['old'], ['new', ':1']])
  expect(at(600)).toEqual({ shown: ['new'], stored: [1, 2], preview: 'new' })
})
