import { expect, test } from 'vitest'
import { ChangedRows } from '../../src/backup/changed-rows.ts'
import { nameOf, topicRowOf } from '../../src/backup/row-facts.ts'
import { leapRows } from '../../src/chat/leap.ts'
import { SearchState } from '../../src/chat/search-state.ts'
import { fndTopic } from '../../src/ids/topic-name.ts'
import { anna, people } from '../chat/world.ts'
import { cutOf } from './cut-of.ts'

test.each(['travel', 'шахматы', '\ud83d'])(
  'the search text %j is restored as it was',
  async (text) => {
    const w = people()
    const fnd = fndTopic(anna)
    w.run(anna, fnd, { kind: 'sub' })
    w.run(anna, fnd, { kind: 'set', desc: { private: text } })
    const changed = new ChangedRows((name, rows) => leapRows(name, rows, { by: 1e6, now: w.now }))
    const restored = []
    for await (const page of cutOf(w, w.now).rows(1)) restored.push(...changed.take(page))
    const rows = [...restored, ...changed.end()]
      .flatMap((row) => topicRowOf(row) ?? [])
      .filter((row) => nameOf(row) === fnd)
    expect(new SearchState(fnd, rows).ask({ kind: 'search-text' }).response).toBe(text)
  },
)
