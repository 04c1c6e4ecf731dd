import { expect, test, vi } from 'vitest'
import type { AuditEntry } from '../../src/chat/audit.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import { World } from './world.ts'

const month = 'aud:2027-01'

test('a new owner reads one entry of the audit log, however long it is, and pages come from the store', async () => {
  const world = await new World(3, 10_000, 1).start(1)
  const ask = async (...requests: EntityRequest[]): Promise<unknown> => {
    const answers = requests.map((request) => world.node(3).hub.ask(month, request))
    await world.settle()
    return (await Promise.all(answers)).at(-1)
  }
  const add = (n: number): EntityRequest => ({
    kind: 'audit-add',
    entry: { at: n, by: 'operator', what: 'set', whom: 'sys' },
  })
  const list = (skip: number, below = 0): EntityRequest => {
    return { kind: 'audit-list', skip, below, limit: 2 }
  }
  const page = async (...requests: EntityRequest[]) =>
    ((await ask(...requests)) as AuditEntry[]).map(({ at, number }) => [at, number].join())
  expect(await page(list(0))).toEqual([])
  await ask(...Array.from({ length: 200 }, (_, n) => add(n + 1)))
  world.groupOf(month).elect(2)
  await world.settle()

  const range = vi.spyOn(MemoryStore.prototype, 'range')
  expect(await page(add(201), list(0))).toEqual(['201,201', '200,200'])
  const read = await Promise.all(range.mock.results.map(({ value }) => value as Promise<unknown[]>))
  range.mockRestore()
  expect(read.flat()).toHaveLength(1 + 2)

  expect(await page(list(5))).toEqual(['196,196', '195,195'])
  expect(await page(list(0, 2))).toEqual(['1,1'])
  expect(await page(list(0, 1))).toEqual([])
})
