import type * as level from 'level'
import { expect, test, vi } from 'vitest'
import { api, bring, changeKey, people, report, say, withOwnNode } from './import-node.ts'
import type { ExportFiles } from './old-exports.ts'

withOwnNode()

interface Written {
  readonly type: 'put' | 'del'
  readonly key: string
  readonly value: unknown
  readonly sync?: boolean
}

// Each run ends with a loss of power: a progress keeps what it had at its last sync.
vi.mock('level', async (original) => {
  const { Level } = await original<typeof level>()
  const lasting = new Map<string, Written[]>()
  class LosingLevel extends Level<string, unknown> {
    override async close(): Promise<void> {
      if (this.location.endsWith('-done')) {
        this.removeAllListeners('write')
        await this.clear()
        await this.batch(lasting.get(this.location) ?? [])
      }
      return super.close()
    }

    constructor(location: string, options: object) {
      super(location, options)
      const all = [...(lasting.get(location) ?? [])]
      this.on('write', (written: Written[]) => {
        all.push(...written)
        if (written.some(({ sync }) => sync)) lasting.set(location, [...all])
      })
    }
  }
  return { Level: LosingLevel }
})

function exported(name: string, ...day: object[]): ExportFiles {
  return {
    'users.json': people(name),
    'channels.json': [{ id: 'C', name, members: [name] }],
    [`${name}/2021-01-01.json`]: day,
  }
}

test('an import goes on if the power went while an account was made', async () => {
  const files = exported('ann', say(0, 'ann'))
  const ended = bring('first-done', files, {}, (calls) => ({
    async call(method, path, body) {
      await calls.call(method, path, body)
      throw new Error('no power')
    },
  }))
  await expect(ended).rejects.toThrow('no power')
  await bring('first-done', files)
  expect(report).toMatchObject({ people: 1, messages: 1 })
})

test('a later export doubles nothing if the power went right behind a run', async () => {
  await changeKey()
  const before = await bring('later-done', exported('ben', say(0, 'ben')))
  await changeKey()
  const here = await bring('later-done', exported('ben', say(0, 'ben'), say(1, 'ben')))
  expect(here).toEqual(before)
  const { messages } = (await api.get(`/v1/topics/${here['C']}/messages`)).body
  expect(messages).toMatchObject([{ content: 'at 0' }, { content: 'at 1' }])
})
