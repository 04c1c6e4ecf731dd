import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { Server } from 'node:http'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { againLine, oneRun } from '../../jepsen-lite/commands/one-run.ts'
import type { RunArguments } from '../../jepsen-lite/commands/one-run.ts'
import { CouldNotRun } from '../../jepsen-lite/could-not-run.ts'
import { Attackers } from '../../jepsen-lite/hostile/attackers.ts'
import { hostile } from '../../jepsen-lite/nemesis/hostile.ts'
import { nemeses } from '../../jepsen-lite/nemesis/registry.ts'
import { Prng } from '../../jepsen-lite/prng.ts'
import { doorsOf, makeSeats } from '../../jepsen-lite/workload/seats.ts'
import type { WorkloadContext } from '../../jepsen-lite/workload/workload.ts'
import type { AttachFile } from '../../jepsen-lite/world/attach-file.ts'
import { AttachedWorld } from '../../jepsen-lite/world/attached.ts'
import { ToyServer } from './toy-server.ts'

vi.mock('../../jepsen-lite/hostile/attackers.ts')

const folder = mkdtempSync(join(tmpdir(), 'jepsen-lite-'))
const done = join(folder, 'done')
const names = ['a', 'b', 'c']
const members = [
  ...names.map((name) => ({ name, state: 'voter', role: 'data' })),
  { name: 'door', state: 'learner', role: 'edge' },
  { name: 'former', state: 'gone', role: 'data' },
]
let admins: Server[] = []
let toy: ToyServer
let nodes: AttachFile['nodes'] = []
/** Missing: the status is told to everybody. */
let token: string | undefined
/** Nodes that do not say that they are alive. */
const down = new Set<string>()
/** How often a node has ended and started by itself. */
const crashes = new Map<string, number>()
/** Commands after which a node answers nothing, and answers again. */
const pause = `touch ${folder}/{node}.paused`
const resume = `rm -f ${folder}/{node}.paused`
/** By the name of a node: where its trace says that messages came in, if not there. Null: it has seen none. */
const entrances = new Map<string, string | null>()

function traceOf(name: string): object {
  const node = entrances.has(name) ? entrances.get(name) : name
  const hops = [{ node, hop: 'forwarded' }]
  const messages = Array.from({ length: node === null ? 0 : 9 }, (_, i) => ({ seq: i + 1, hops }))
  return { messages }
}

function adminOf(name: string): Server {
  const admin = createServer((request, response) => {
    const leads = {
      group: 0,
      role: 'leader',
      term: 3,
      commit: 1,
      applied: 1,
      voters: [],
      learners: [],
    }
    response.setHeader('content-type', 'application/json')
    if (existsSync(`${folder}/${name}.paused`)) return response.destroy()
    if (request.url === '/healthz' && down.has(name)) return response.destroy()
    if (request.url === '/v1/ring') return response.end('{"copies":2,"partitions":[]}')
    if (request.url?.startsWith('/v1/trace')) return response.end(JSON.stringify(traceOf(name)))
    if (request.url !== '/v1/status') return response.end('{}')
    if (token !== undefined && request.headers.authorization !== `Bearer ${token}`)
      return response.writeHead(401).end('{}')
    const node = { index: 1, name, bootId: bootId(name), version: '1.2.3' }
    return response.end(JSON.stringify({ node, members, groups: [leads] }))
  })
  // As a client port answers to a wrong API key.
  admin.on('upgrade', (_, socket) => socket.end('HTTP/1.1 403 Forbidden\r\n\r\n'))
  return admin.listen(0, '127.0.0.1')
}

beforeAll(async () => {
  toy = await ToyServer.start()
  admins = names.map(adminOf)
  await Promise.all(admins.map((admin) => once(admin, 'listening')))
  nodes = names.map((name, i) => ({
    name,
    client: `127.0.0.1:${toy.address.port}`,
    admin: `127.0.0.1:${(admins[i]!.address() as AddressInfo).port}`,
  }))
})

afterAll(() => {
  for (const admin of admins) admin.close()
  toy.stop()
  rmSync(folder, { recursive: true })
})

/** Each command that is written down has ended a process. */
function bootId(name: string): string {
  return (existsSync(done) ? readFileSync(done, 'utf8') : '') + '!'.repeat(crashes.get(name) ?? 0)
}

function told(): string[] {
  return readFileSync(done, 'utf8').trim().split('\n')
}

function cluster(commands: AttachFile['commands'], more: Partial<AttachFile> = {}): AttachedWorld {
  const world = new AttachedWorld({ nodes, ...(commands && { commands }), ...more }, new Prng(1), 0)
  // What is left broken is the matter of the test that broke it.
  onTestFinished(() => world.stop().catch(() => undefined))
  return world
}

async function expectRefusal(doing: Promise<unknown>, says: string | RegExp): Promise<void> {
  await expect(doing).rejects.toThrow(says)
  await expect(doing).rejects.toBeInstanceOf(CouldNotRun)
}

test('what the file has no command for cannot be done, and it is said before the start', () => {
  const bare = cluster(undefined)
  expect(bare.lacks('processes')?.why).toBe('the file has no command to kill or restart every node')
  expect(bare.lacks('pauses')?.kind).toBe('world')
  for (const need of ['links', 'disk', 'clock', 'members'] as const)
    expect(bare.lacks(need)?.kind).toBe('world')
  const able = cluster({ kill: 'x', restart: 'x', pause: 'x' })
  expect(able.lacks('processes')).toBe(undefined)
  expect(able.lacks('pauses')?.why).toBe('the file has no command to resume every node')
})

test.for([
  ['publish', 'impostor', 'the fault impostor is not possible here'],
  ['publish', 'drain', 'the file has no command to terminate every node'],
  ...['admin', 'operator', 'backup', 'hooks', 'push'].map((workload) => [
    workload,
    'none',
    'not possible with attach; use run',
  ]),
])(
  '%s with %s is refused before the start, though nodes may be killed',
  async ([workload, nemesis, says]) => {
    const world = cluster({ kill: 'true', restart: 'true' })
    vi.spyOn(world, 'start').mockRejectedValue(new Error('started'))
    const argv = { workload, nemesis, seed: '1', store: folder }
    const run = oneRun(argv as RunArguments, { config: {}, again: '', makeWorld: () => world })
    await expectRefusal(run, says!)
  },
)

test('a rate below the floor is warned of at the start, and the line for another run has all flags', async () => {
  const said = vi.spyOn(console, 'error').mockReturnValue()
  onTestFinished(() => said.mockRestore())
  const argv = {
    workload: 'publish',
    nemesis: 'none',
    time: 9,
    rate: 40,
    lanes: 4,
    topics: 2,
    seed: '1',
    'min-throughput': 50,
    'min-availability': 0.2,
    store: folder,
    json: false,
  }
  const plan = { config: {}, again: 'attach', makeWorld: () => cluster(undefined, { ca: folder }) }
  await expect(oneRun(argv, plan)).rejects.toThrow()
  expect(said.mock.calls.join()).toContain('--rate 40 is below --min-throughput 50')
  expect(againLine(argv, plan)).toContain(
    '--lanes 4 --topics 2 --min-throughput 50 --min-availability 0.2',
  )
})

test.for<[string, () => Partial<AttachFile>, RegExp]>([
  [
    'other names',
    () => ({ nodes: nodes.map((node) => ({ ...node, name: `host-${node.name}` })) }),
    /is called a, not host-a/,
  ],
  ['a node too few', () => ({ nodes: nodes.slice(0, 2) }), /also has c\. List every node/],
  [
    'a wrong key',
    () => ({ nodes: nodes.map((node) => ({ ...node, client: node.admin })) }),
    /403\. Set `apiKey`/,
  ],
  ['TLS where there is none', () => ({ ca: import.meta.filename }), /lets no client in.*`ca` if/s],
  ['a `ca` that is not there', () => ({ ca: join(folder, 'nope.pem') }), /`ca` must name.*nope/],
])('a file that does not fit the cluster is refused at the start: %s', ([, more, says]) =>
  expectRefusal(cluster(undefined, more()).start(), says),
)

test.for<[string | null, string]>([
  [null, 'the `client` of b, took a message that the cluster of its `admin` has not seen'],
  ['c', 'the `client` of b, leads to c'],
  ['c-e1', 'leads to c-e1'],
  ['door', 'leads to door'],
])('a client address of b whose messages come in at %s is refused', ([entrance, says]) => {
  entrances.set('b', entrance)
  onTestFinished(() => entrances.clear())
  return expectRefusal(cluster(undefined).start(), says)
})

test('an edge beside a node stands for that node', async () => {
  entrances.set('b', 'b-e12')
  onTestFinished(() => entrances.clear())
  await expect(cluster(undefined).start()).resolves.toBeUndefined()
})

test('an edge in the file takes clients, and does not count when faults choose a node or a majority', async () => {
  const admin = adminOf('door')
  onTestFinished(() => void admin.close())
  await once(admin, 'listening')
  const { port } = admin.address() as AddressInfo
  const door = { ...nodes[0]!, name: 'door', admin: `127.0.0.1:${port}` }
  const world = cluster(undefined, { nodes: [door, ...nodes] })
  await world.start()
  expect(world.nodes).toEqual(names)
  expect(doorsOf(world)).toEqual([...names, 'door'])
  expect([...(await world.roles()).led.keys()]).toEqual(names)
})

test('client addresses of two clusters are refused', async () => {
  const other = await ToyServer.start()
  onTestFinished(() => other.stop())
  const mixed = nodes.with(2, { ...nodes[2]!, client: `127.0.0.1:${other.address.port}` })
  const start = cluster(undefined, { nodes: mixed }).start()
  await expectRefusal(start, /the `client` of c, takes no message .*401/)
})

test('the cluster tells how many replicas are due', async () => {
  const world = cluster(undefined)
  await world.start()
  const ring = (await world.observe(true)).find(({ f }) => f === 'ring')
  expect([ring?.value, world.tolerates]).toMatchObject([{ replicas: 2 }, 0])
})

test('accounts are made with the invitation, and without it the reason and the cure are told at once', async () => {
  toy.invitation = 'come-in'
  onTestFinished(() => void (toy.invitation = undefined))
  const seats = async (more: Partial<AttachFile>): Promise<unknown[]> => {
    const world = cluster(undefined, more)
    await world.start()
    return makeSeats({ world, prng: new Prng(1) } as unknown as WorkloadContext, 2)
  }
  await expectRefusal(seats({}), /422.*an invitation is needed.*flotilla invite new/)
  expect(await seats({ invitation: 'come-in' })).toHaveLength(2)
})

test('`everything` asks for no time for faults that cannot happen here', () => {
  const everything = nemeses.find(({ name }) => name === 'everything')
  expect(everything?.lastsMsIn?.(cluster(undefined))).toBe(0)
})

test('a restart that succeeds and starts nothing ends the run, and the node is named', async () => {
  const world = cluster({ kill: `echo >> ${done}`, restart: 'true' })
  onTestFinished(() => {
    down.clear()
    rmSync(done)
  })
  await world.start()
  await world.kill('b')
  down.add('b')
  await expectRefusal(world.restart('b'), 'b does not run after "true"')
  await expectRefusal(world.stop(), /^restart b yourself/)
})

test('hostile users come only so often, and may send only so much', async () => {
  const world = cluster(undefined)
  await world.start()
  for (let i = 0; i < 20; i++) await hostile.start({ world, prng: new Prng(1), stepMs: 1 })
  await world.stop()
  const bounds = vi.mocked(Attackers).mock.calls.map((given) => given[3])
  expect(bounds).toEqual(Array.from({ length: 8 }, () => 32_000_000))
})

test('commands are run for the node, and what is left broken is mended at the end', async () => {
  const say = (word: string): string => `echo ${word} {node} >> ${done}`
  const world = cluster({
    kill: say('kill'),
    terminate: say('terminate'),
    restart: say('restart'),
    pause: `${pause}; ${say('pause')}`,
    resume: `${resume}; ${say('resume')}`,
  })
  await world.start()
  expect(world.versions).toMatchObject({ server: '1.2.3' })
  expect(await world.roles()).toMatchObject({ metaLeader: expect.any(String), metaTerm: 3 })
  await world.restart('a')
  await world.resume('a')
  await world.kill('a')
  await world.restart('a')
  await world.terminate('b')
  await world.pause('c')
  expect(world.clientAddress('a').port).not.toBe(toy.address.port)
  await world.stop()
  await world.stop()
  expect(told()).toEqual(['kill a', 'restart a', 'terminate b', 'pause c', 'resume c', 'restart b'])
})

test('a command that fails ends the run with what it said', async () => {
  const world = cluster({ kill: 'echo no such node {node} >&2; exit 3', restart: 'true' })
  await world.start()
  await expectRefusal(world.kill('b'), 'no such node b')
  await world.stop()
})

test('a remedy that fails is tried again at the end, keeps no other from being tried, and is named', async () => {
  rmSync(done, { force: true })
  const world = cluster({ pause, resume: `${resume}; echo {node} >> ${done}; test {node} != a` })
  await world.start()
  await world.pause('a')
  await world.pause('b')
  await expect(world.resume('a')).rejects.toThrow('failed')
  await expect(world.stop()).rejects.toThrow(/^resume a yourself/)
  expect(told()).toEqual(['a', 'a', 'b'])
})

test('once the end has begun, no node is harmed any more', async () => {
  rmSync(done, { force: true })
  const world = cluster({
    pause: `${pause}; echo pause {node} >> ${done}`,
    resume: `${resume}; echo resume {node} >> ${done}`,
  })
  await world.start()
  await world.pause('a')
  const stopped = world.stop()
  await expect(world.pause('b')).rejects.toThrow('being stopped')
  await stopped
  expect(told()).toEqual(['pause a', 'resume a'])
})

test('the signals of the terminal reach no command, nor what it starts: it leads a process group', async () => {
  const world = cluster({ pause: `${pause}; kill -0 -$$`, resume })
  await world.start()
  await expect(world.pause('a')).resolves.toBeUndefined()
  await world.stop()
})

test('nodes that keep their status to themselves are asked with the admin token, or there is no run', async () => {
  token = 'right'
  onTestFinished(() => {
    token = undefined
    vi.unstubAllEnvs()
  })
  await expect(cluster(undefined).start()).rejects.toThrow('set FLOTILLA_ADMIN_TOKEN')
  vi.stubEnv('FLOTILLA_ADMIN_TOKEN', token)
  const world = cluster(undefined)
  await world.start()
  expect(await world.roles()).toMatchObject({ metaTerm: 3 })
  await world.stop()
})

test('a command that succeeds and ends no process ends the run', async () => {
  const world = cluster({ kill: 'true', restart: 'true' })
  await world.start()
  await expect(world.kill('b')).rejects.toThrow('b still runs after "true"')
  await world.stop()
}, 30_000)

test.for(['pause', 'stall'] as const)(
  'a %s whose command succeeds and holds another node ends the run',
  async (fault) => {
    const onC = (command: string): string => command.replace('{node}', 'c')
    const world = cluster({ pause: onC(pause), resume: onC(resume) })
    await world.start()
    await expectRefusal(world[fault]('b', 1), 'b still answers after "touch')
    await world.stop()
    expect(await world.isAlive('c')).toBe(true)
  },
)

test('a kill that only makes a node mute for a while ends the run, when the same process is back', async () => {
  const world = cluster({ kill: pause, restart: resume })
  await world.start()
  await world.kill('b')
  await expectRefusal(world.restart('b'), 'b has run all the time, in spite of "touch')
  await world.stop()
})

test('a node that starts anew by itself is found, once; one that is killed or paused is not', async () => {
  onTestFinished(() => crashes.clear())
  const world = cluster({ pause, resume, kill: pause, restart: resume })
  const crash = (name: string) => crashes.set(name, (crashes.get(name) ?? 0) + 1)
  const found = async () =>
    (await world.observe(false)).flatMap(({ f, node }) => (f === 'log' ? [node] : []))
  await world.start()
  crash('b')
  expect([await found(), await found()]).toEqual([['b'], []])
  await world.pause('a')
  await world.kill('c')
  for (const name of ['a', 'c']) crash(name)
  await world.resume('a')
  await world.restart('c')
  expect(await found()).toEqual([])
  crash('c')
  expect(await found()).toEqual(['c'])
})
