import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import type { NodesReport } from '../../src/admin/facts.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import type { VitalsReport } from '../../src/admin/vitals.ts'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { ClusterChange } from '../../src/cli/cluster/change-cluster.ts'
import { findCluster } from '../../src/cli/cluster/find-cluster.ts'
import { program } from '../../src/cli/program.ts'
import { fakeFacts, idleAdministration } from '../admin/fake-facts.ts'

test('whose new secret was overtaken by that of somebody else hears so', async () => {
  vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
  const facts = fakeFacts({ readiness: { ready: true, reasons: [] }, drains: 0 })
  let version = 1
  const { secret } = idleAdministration
  const node = await openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => (version === 1 ? 't' : 'of-the-other'),
    clusterName: 'c',
    facts: () => facts,
    administration: () => ({
      ...idleAdministration,
      // Whoever asks for the version is overtaken at once.
      secret: { ...secret, report: () => ({ ...secret.report(), version: version++ }) },
    }),
    people: () => undefined,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
  })
  try {
    const words = ['secret', 'rotate', '--admin', node.address, '--admin-token', 't']
    await expect(program(words).parseAsync()).rejects.toMatchObject({
      exit: 'refused',
      message: expect.stringContaining('Theirs counts'),
    })
  } finally {
    await node.close()
    vi.restoreAllMocks()
  }
})

test('while a change waits for a node, the status says what helps one that was shut out before', async () => {
  vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
  const report = { version: 4, missing: ['n3'], acceptsOlder: true, loginsUntilMs: null }
  vi.spyOn(AdminClient.prototype, 'secret').mockResolvedValue(report)
  onTestFinished(() => void vi.restoreAllMocks())
  await expect(program(['secret', 'status', '--admin', 'n1:1']).parseAsync()).rejects.toThrow(
    /Start n3, .*shut out before.*copy secrets\.json/,
  )
})

describe('the first node of the file was shut out', () => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-secret-'))
  const config = join(dir, 'c.json')
  const names = ['n1', 'n2', 'n3']
  let nodes: AdminHttp[]
  let out = ''

  function open(name: string): Promise<AdminHttp> {
    const isOut = name === 'n1'
    const missing = isOut ? ['n2', 'n3'] : ['n1']
    const report = { version: isOut ? 1 : 2, missing, acceptsOlder: false, loginsUntilMs: null }
    const linked = names.map((it) => ({ name: it, up: !missing.includes(it) }))
    const facts = {
      ...fakeFacts({ readiness: { ready: !isOut, reasons: [] }, drains: 0 }),
      vitals: async () =>
        ({
          nodes: linked.map((it) => ({ name: it.name, vitals: it.up ? {} : null })),
        }) as unknown as VitalsReport,
      nodes: async () => ({ nodes: linked }) as unknown as NodesReport,
    }
    const secret = {
      ...idleAdministration.secret,
      report: () => report,
      endOlder: () => ({ ok: true, value: report }) as const,
    }
    return openAdminHttp({
      listen: '127.0.0.1:0',
      token: () => (isOut ? 'old' : 'new'),
      clusterName: 'c',
      facts: () => facts,
      administration: () => ({ ...idleAdministration, secret }),
      people: () => undefined,
      backups: () => undefined,
      metrics: new MetricRegistry({}),
    })
  }

  beforeAll(async () => {
    vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((out += String(text)), true))
    vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
    nodes = await Promise.all(names.map(open))
    const seeds = names.map((name, i) => {
      const [client, peer] = [1, 2].map((port) => `127.0.0.1:${10 * i + port}`)
      return { name, client, peer, admin: nodes[i]!.address, data: name }
    })
    writeFileSync(config, JSON.stringify({ cluster: { name: 'c' }, nodes: seeds }))
  })
  afterAll(async () => {
    vi.restoreAllMocks()
    for (const node of nodes) await node.close()
    rmSync(dir, { recursive: true })
  })

  async function run(token: string, ...words: string[]): Promise<unknown> {
    out = ''
    await program([...words, '--config', config, '--admin-token', token, '--json']).parseAsync()
    return JSON.parse(out)
  }

  test('the status is that of the newest secret, and says what helps', async () => {
    await expect(run('new', 'secret', 'status')).rejects.toMatchObject({
      exit: 'unhealthy',
      message: expect.stringMatching(/n1 has .*secrets\.json/),
    })
    expect(JSON.parse(out)).toMatchObject({ version: 2, missing: ['n1'] })
  })

  test('the next node does what the first refuses', async () => {
    const joinsFirst = expect.stringContaining(`serve --join ${nodes[1]!.address}`)
    expect(await run('new', 'token', 'new')).toMatchObject({ join: joinsFirst })
    expect(await run('new', 'secret', 'end')).toMatchObject({ version: 2 })
    expect(await run('new', 'admin', 'token')).toMatchObject({ token: 'new' })
  })

  test.for([
    ['wrong', 'token', 'new'],
    ['wrong', 'admin', 'token'],
    ['old', 'secret', 'rotate'],
    ['old', 'secret', 'end'],
  ] as const)('the %s token is refused: %s %s', async ([token, ...words]) => {
    await expect(run(token, ...words)).rejects.toMatchObject({
      exit: 'refused',
      message: expect.stringMatching(/^this cluster does not take the admin token/),
    })
  })

  test('of several tokens a node gets the one that it takes', async () => {
    const asked = nodes.map(({ address }) => new AdminClient(address, 2_000, () => ['new', 'old']))
    expect(await Promise.all(asked.map((it) => it.token()))).toEqual(['old', 'new', 'new'])
  })

  test('changes are watched through a node that has links', async () => {
    const { nodes } = await new ClusterChange(findCluster({ config }), { progress() {} }).report()
    expect(nodes.map(({ up }) => up)).toEqual([false, true, true])
  })
})
