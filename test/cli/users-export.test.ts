import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { program } from '../../src/cli/program.ts'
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
