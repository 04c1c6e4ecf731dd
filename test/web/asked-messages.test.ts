import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { root } from '../tidy-scan.ts'

const topic = 'grpAbcDefGhiJk'

test('a page that lacks what was deleted on its way is asked for again, or it would pass for the last', async () => {
  const pages = [[], [2, 1]]
  const connection = {
    onMessage(_text: string) {},
    sendText(text: string) {
      const say = (it: object): void => connection.onMessage(JSON.stringify(it))
      for (const seq of pages.shift() ?? []) say({ data: { topic, seq } })
      say({ ctrl: { id: JSON.parse(text).get.id, code: 208, params: { count: 2 } } })
    },
  }
  const flotilla: any = {
    app: { tinode: { _connection: connection } },
    inShape: (it: object) => it,
  }
  runInNewContext(readFileSync(join(root, 'web/messages.js'), 'utf8'), { window: { flotilla } })
  expect(await flotilla.loadMessages(topic, 1, 5, 2)).toMatchObject([{ seq: 2 }, { seq: 1 }])
})
