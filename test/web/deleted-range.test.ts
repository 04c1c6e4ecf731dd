import { expect, test } from 'vitest'
import { pageSdk } from './page-sdk.ts'

interface Topic {
  _messageVersions: object
  flushMessageRange(since: number, before: number): void
}
interface Sdk {
  readonly Tinode: {
    new (config: object): { getTopic(name: string): Topic }
    setNetworkProviders(socket: unknown, request: unknown): void
  }
}

test('the page forgets the edits in a deleted range, and does not visit each of its numbers', () => {
  const { Tinode } = pageSdk<Sdk>({ console, indexedDB: { deleteDatabase: () => ({}) } })
  Tinode.setNetworkProviders(class {}, class {})
  const tinode = new Tinode({ appName: 'test', host: 'h', apiKey: 'k', transport: 'ws' })
  const topic = tinode.getTopic('grpA')
  const edits = { 9: [], 10: [], 30_000_009: [], 30_000_010: [] }
  topic._messageVersions = new Proxy(edits, {
    deleteProperty(_, seq) {
      if (!(seq in edits)) throw new Error(`message ${String(seq)} has no edits`)
      return Reflect.deleteProperty(edits, seq)
    },
  })
  topic.flushMessageRange(10, 30_000_010)
  expect(edits).toEqual({ 9: [], 30_000_010: [] })
})
