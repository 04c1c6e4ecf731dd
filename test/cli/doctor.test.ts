import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { program } from '../../src/cli/program.ts'

const reasons = ['starting', 'the disk is full: 0 MiB free, 448 MiB needed']

/** The admin address of a node that has these answers, and tells to all else that it starts. */
async function answering(facts: Readonly<Record<string, object>>): Promise<string> {
  const answers: typeof facts = { '/healthz': { alive: true }, ...facts }
  const node = createServer(({ url = '' }, response) => {
    response.writeHead(url in answers ? 200 : 503, { 'content-type': 'application/json' })
    response.end(JSON.stringify(answers[url] ?? { error: 'starting' }))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void node.close())
  await once(node, 'listening')
  return `127.0.0.1:${(node.address() as AddressInfo).port}`
}

test('a node whose start waits is named with its reason, and not taken for dead', async () => {
  const members = ['n1', 'n2'].map((name) => ({ name, up: true, client: '127.0.0.1:1' }))
  const admins = [
    await answering({
      '/readyz': { ready: true, reasons: [] },
      '/v1/status': { node: { name: 'n1' }, members, groups: [], shares: {} },
      '/v1/vitals': { nodes: members.map(({ name }) => ({ name, vitals: null })) },
      '/v1/clock': { source: 'machine', aheadMs: 0 },
      '/v1/ring': { partitions: [] },
      '/v1/nodes': { nodes: [] },
      '/v1/secret': { version: 1 },
    }),
    await answering({ '/readyz': { ready: false, reasons } }),
  ]
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-doctor-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const nodes = members.map(({ name }, i) => {
    const [peer, client] = [`127.0.0.1:1${i}`, `127.0.0.1:2${i}`]
    return { name, peer, client, admin: admins[i], data: name }
  })
  const cluster = { name: 'office', profile: 'development', secretFile: 'secret' }
  writeFileSync(join(folder, 'cluster.json'), JSON.stringify({ cluster, nodes }))
  let out = ''
  const written = vi.spyOn(process.stdout, 'write')
  written.mockImplementation((text) => ((out += String(text)), true))
  onTestFinished(() => written.mockRestore())

  await expect(program(['doctor', '--dir', folder]).parseAsync()).rejects.toThrow('not well')
  expect(out).not.toContain('--dead')
  expect(out).toContain(`n2: ${reasons.join('; ')}`)
})
