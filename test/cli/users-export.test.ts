import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished, test, vi } from 'vitest'
import { maxReplyBytes } from '../../src/admin/admin-call.ts'
import { refusalOf } from '../../src/admin/admin-refusals.ts'
import { People } from '../../src/admin/people.ts'
import { PrivateNotes } from '../../src/admin/private-notes.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { program } from '../../src/cli/program.ts'
import { writeKeptNumbers } from '../../src/wire/exact-numbers.ts'
import { anna } from '../chat/world.ts'
import { adminWords, api, folder, inApp, withOwnNode } from '../import/import-node.ts'

withOwnNode()

test('an export has the texts that the user wrote, also with the mark of long numbers', async () => {
  const texts = ['a\ufdd0b', '\ufdd0', '\ufdd012', '\ufdd0\ufdd012', '"\ufdd012']
  const written = { texts, '\ufdd012': 1 }
  await api.post('/v1/users', { externalId: 'shop:7' })
  await inApp('shop:7', async (client) => {
    const { subscription } = await client.createGroup({ fn: 'Lunch' })
    const { topic } = subscription!
    await client.request('set', { topic, desc: { private: written } })
    await client.request('pub', { topic, head: { 'x-own': written }, content: written })
  })
  const out = join(folder, 'user.gz')
  await program(['users', 'export', 'shop:7', '--out', out, ...adminWords()]).parseAsync()
  const lines = gunzipSync(readFileSync(out)).toString().trim().split('\n')
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    { kind: 'account' },
    { kind: 'private', private: written },
    { kind: 'message', head: { 'x-own': written }, content: written },
  ])
})

test('an export that lacks the contacts, because they cannot be read, is written and fails', async () => {
  await api.post('/v1/users', { externalId: 'shop:8' })
  const read = vi.spyOn(PrivateNotes.prototype, 'read').mockResolvedValue(refusalOf('internal'))
  onTestFinished(() => read.mockRestore())
  const out = join(folder, 'without-contacts.gz')
  const exported = program(['users', 'export', 'shop:8', '--out', out, ...adminWords()])
  await expect(exported.parseAsync()).rejects.toThrow(/is written, but .*contacts.* cannot be read/)
  expect(gunzipSync(readFileSync(out)).toString()).toContain('"kind":"account"')
})

test('an export fetches scheduled messages page by page, and an older command is told to upgrade', async () => {
  const { user } = (await api.post('/v1/users', { externalId: 'shop:9' })).body
  const sendAt = new Date(Date.now() + 86_400_000).toISOString()
  const message = { from: user, content: 'x'.repeat(100_000), sendAt }
  const fill = async (): Promise<void> => {
    const { topic } = (await api.post('/v1/groups', { owner: user })).body
    for (let n = 0; n < 3; n++) await api.post(`/v1/topics/${topic}/messages`, message)
  }
  await Promise.all(Array.from({ length: 18 }, fill))
  const pages = vi.spyOn(People.prototype, 'scheduled')
  onTestFinished(() => pages.mockRestore())
  const out = join(folder, 'scheduled.gz')
  await program(['users', 'export', user, '--out', out, ...adminWords()]).parseAsync()
  const text = gunzipSync(readFileSync(out)).toString()
  expect(text.match(/"kind":"scheduled"/g)).toHaveLength(54)
  expect(pages).toHaveBeenCalledTimes(3)
  const whole = await (pages.mock.contexts[0] as People).scheduled(user, 'test')
  expect(JSON.stringify(whole).slice(0, 500)).toContain('upgrade this command')
})

test.for([
  ['wide characters', JSON.stringify('語'.repeat(1_745))],
  ['numbers that grow when they are written', `[${'1e20,'.repeat(1_040)}0]`],
])(
  'a page of scheduled messages with %s is not longer than a command reads',
  async ([, content]) => {
    const topics = Array.from({ length: 32 }, (_, n) => `grp${n}`)
    const messages = Array.from({ length: 100 }, () => ({ id: 'a', at: 1, head: null, content }))
    const order = async (_: string, { kind }: EntityRequest) =>
      kind === 'account' ? { topics, leftTopics: [] } : messages
    const people = new People({ topics: { order }, clock: { now: () => 0 } } as never)
    const page = await people.scheduled(anna, 'test', '')
    expect(Buffer.byteLength(writeKeptNumbers(page))).toBeLessThan(maxReplyBytes)
    expect(page).toMatchObject({ ok: true, value: { next: expect.any(String) } })
  },
)
