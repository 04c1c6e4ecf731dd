import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { parseClusterFile } from '../src/config/cluster-file.ts'
import { noOverrides, resolveCluster } from '../src/config/config.ts'
import { manyIndexes } from '../src/cli/cluster/few-indexes.ts'
import { fullHeapShare } from '../src/cli/cluster/full-heaps.ts'
import { exitCodes } from '../src/cli/exit-codes.ts'
import { keepAliveMs } from '../src/session/http-server.ts'
import { root } from './tidy-scan.ts'

/** What deploy/ offers must fit the server that it starts. */
const read = (path: string) => readFileSync(join(root, 'deploy', path), 'utf8')
const documents = (path: string): any[] =>
  parseAllDocuments(read(path), { merge: true }).map((document) => document.toJS() as unknown)

const manifests = documents('kubernetes/flotilla.yaml')
const ofKind = (kind: string): any => manifests.find((manifest) => manifest.kind === kind)

test.for([
  ['docker/cluster.json', () => read('docker/cluster.json')],
  ['kubernetes/flotilla.yaml', () => ofKind('ConfigMap').data['cluster.json'] as string],
] as const)('the cluster file in %s can be used', ([name, text]) => {
  const { cluster, nodes } = resolveCluster(parseClusterFile(text(), name), name, noOverrides)
  expect(cluster.profile).toBe('production')
  expect(nodes).toHaveLength(3)
})

test('the pods are the nodes of the file, and their ports and paths are those that it names', () => {
  const { spec, metadata } = ofKind('StatefulSet')
  const { nodes, cluster } = JSON.parse(ofKind('ConfigMap').data['cluster.json'])
  const names = Array.from({ length: spec.replicas }, (_, i) => `${metadata.name}-${i}`)
  expect(nodes.map((node: any) => node.name)).toEqual(names)
  const [container] = spec.template.spec.containers
  const mounted = container.volumeMounts.map((mount: any) => mount.mountPath)
  expect(mounted).toContain(nodes[0].data)
  expect(mounted.some((path: string) => cluster.secretFile.startsWith(path))).toBe(true)
  const ports = container.ports.map((port: any) => port.containerPort)
  for (const address of Object.values(nodes[0].listen) as string[])
    expect(ports).toContain(Number(address.split(':').at(-1)))
})

test('the services of compose run the nodes of their file', () => {
  const [{ services }] = documents('docker/compose.yaml')
  const { nodes } = JSON.parse(read('docker/cluster.json'))
  expect(Object.keys(services)).toEqual(nodes.map((node: any) => node.name))
  for (const [name, service] of Object.entries<any>(services))
    expect(service.command.slice(-2)).toEqual(['--node', name])
})

test('systemd does not start again what would only end again', () => {
  const [, codes] = /^RestartPreventExitStatus=(.*)$/m.exec(read('flotilla.service')) ?? []
  const { usage, config, format, expelled } = exitCodes
  const lasting = [usage, config, format, expelled].map(({ code }) => String(code))
  expect(codes?.split(' ')).toEqual(lasting)
})

test('the filter of system calls lets Node run', () => {
  expect(read('flotilla.service')).toMatch(/^SystemCallFilter=.*@pkey/m)
  expect(read('flotilla.service')).toMatch(/^SystemCallErrorNumber=EPERM$/m)
})

test('the service may list the networks of its machine, as Fastify does when it listens on 0.0.0.0', () => {
  expect(read('flotilla.service')).toMatch(/^RestrictAddressFamilies=.*AF_NETLINK/m)
})

test('the image has the sources that the package has', () => {
  const { files } = JSON.parse(read('../package.json')) as { files: string[] }
  const sources = files.filter((path) => path.startsWith('src/'))
  expect(sources).not.toEqual([])
  for (const path of sources) expect(read('docker/Dockerfile')).toContain(`/build/${path} `)
})

test('the image has the program on its PATH, for commands in a container that runs', () => {
  const { bin } = JSON.parse(read('../package.json'))
  expect(read('docker/Dockerfile')).toContain(
    `ln -s /opt/flotilla/${bin.flotilla} /usr/local/bin/flotilla`,
  )
})

test('a new pod leaves the modes of the files in its volume as they are', () => {
  const { securityContext } = ofKind('StatefulSet').spec.template.spec
  expect(securityContext.fsGroupChangePolicy).toBe('OnRootMismatch')
})

test('only evictions start pods anew, because only they ask the budget', () => {
  expect(ofKind('StatefulSet').spec.updateStrategy?.type).toBe('OnDelete')
  expect(ofKind('PodDisruptionBudget').spec.maxUnavailable).toBe(1)
  expect(read('kubernetes/restart.sh')).toContain('/eviction')
})

test.for([
  [[], /^serve --config \S+ --node flotilla-1$/],
  [['run/join/flotilla-2'], /^serve --config/],
  [['run/join/flotilla-1'], /^serve --data .*--peer flotilla-1.flotilla:6062 .*--token T --join/],
  [['run/join/flotilla-1', 'data/membership.json'], /^serve --data (?!.*--join)/],
] as const)('with the files %j the pod flotilla-1 runs %s', ([files, expected]) => {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-pod-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const file of files) {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    writeFileSync(join(folder, file), '--token T')
  }
  const [{ command }] = ofKind('StatefulSet').spec.template.spec.containers
  const script = command[2].replaceAll('exec flotilla', 'echo').replaceAll(' /', ' ./')
  const env = { ...process.env, POD_NAME: 'flotilla-1' }
  const { stdout } = spawnSync('sh', ['-c', script], { cwd: folder, env, encoding: 'utf8' })
  expect(stdout.trim()).toMatch(expected)
})

test('pods trust the Ingress, can drill, and get nothing that they do not need', () => {
  const { containers, automountServiceAccountToken } = ofKind('StatefulSet').spec.template.spec
  const [{ env, volumeMounts, image }] = containers
  expect(env.map((it: any) => it.name)).toContain('FLOTILLA_TRUSTED_PROXIES')
  expect(volumeMounts.map((it: any) => it.mountPath)).toContain('/tmp')
  expect(image).toMatch(/^registry\.example\.com\//)
  expect(automountServiceAccountToken).toBe(false)
})

test('the services of compose are built here, can drill, and come back after a reboot', () => {
  const [{ services }] = documents('docker/compose.yaml')
  for (const { image, volumes, restart } of Object.values<any>(services)) {
    expect([image, restart]).toEqual([undefined, 'unless-stopped'])
    expect(volumes).toContain('/tmp')
  }
})

test('a node is not the first process of its container, which could not end itself by SIGKILL', () => {
  const [{ services }] = documents('docker/compose.yaml')
  expect(Object.values<any>(services).map(({ init }) => init)).toEqual([true, true, true])
  expect(ofKind('StatefulSet').spec.template.spec.shareProcessNamespace).toBe(true)
})

test('no operator is told to run npx, which would fetch the package of somebody else', () => {
  const pages = readdirSync(join(root, 'docs/operating')).map((it) => `../docs/operating/${it}`)
  const files = [...pages, 'docker/compose.yaml', 'kubernetes/flotilla.yaml']
  expect(files.filter((file) => /(^|  )npx flotilla/m.test(read(file)))).toEqual([])
})

const analyze = '/usr/bin/systemd-analyze'
test.runIf(existsSync(analyze))('systemd takes the unit', () => {
  const { stderr } = spawnSync(analyze, ['verify', join(root, 'deploy/flotilla.service')], {
    encoding: 'utf8',
  })
  // The program is not installed here.
  const complaints = stderr.split('\n').filter((line) => !/is not executable|^$/.test(line))
  expect(complaints).toEqual([])
})

const promtool = '/usr/bin/promtool'
test.runIf(existsSync(promtool))('the alerts fire when they should, and only then', () => {
  const folder = join(root, 'deploy/prometheus')
  for (const [what, file] of [
    ['check', 'alerts.yml'],
    ['test', 'alerts.test.yml'],
    ['test', 'alerts-over-days.test.yml'],
  ] as const) {
    const ran = spawnSync(promtool, [what, 'rules', file], { cwd: folder, encoding: 'utf8' })
    expect(ran.status, ran.stderr).toBe(0)
  }
})

test('the alert and doctor warn of node indexes above the same number', () => {
  const alert = /flotilla_meta_node_indexes_used\) > (\d+)$/m.exec(read('prometheus/alerts.yml'))
  expect(Number(alert?.[1])).toBe(manyIndexes)
})

test('the alert and doctor warn of a heap above the same share', () => {
  const alert = /flotilla_heap_limit_bytes > ([\d.]+)$/m.exec(read('prometheus/alerts.yml'))
  expect(Number(alert?.[1])).toBe(fullHeapShare)
})

test('the service may write to the place of backups that the first page names', () => {
  const page = readFileSync(join(root, 'docs/operating/first-cluster.md'), 'utf8')
  const place = /"backup-folder": "([^"]+)"/.exec(page)?.[1]
  const writable = /^ReadWritePaths=-(.+)$/m.exec(read('flotilla.service'))?.[1]
  expect(place).toContain(`${writable}/`)
})

test.for(['docker/compose.yaml', 'kubernetes/flotilla.yaml'])(
  '%s says at its top that it takes no backups',
  (file) => {
    expect(/^(#.*\n)+/.exec(read(file))?.[0]).toContain('takes no backups')
  },
)

test.for(['prometheus/alerts.yml', 'grafana/flotilla.json'])(
  '%s uses metrics that exist',
  (file) => {
    const reference = readFileSync(join(root, 'docs/operating/metrics.md'), 'utf8')
    const known = new Set([...reference.matchAll(/^\| `(\w+)`/gm)].map(([, name]) => name))
    const used = read(file).match(/flotilla_\w+/g) ?? []
    expect(used.length).toBeGreaterThan(5)
    const names = used.map((name) => name.replace(/(?<=_seconds)_(count|sum)$|_bucket$/, ''))
    expect(names.filter((name) => !known.has(name))).toEqual([])
  },
)

test('a figure on the board is of now, and has colours of its own', () => {
  const { panels } = JSON.parse(read('grafana/flotilla.json'))
  const figures = panels.filter((panel: any) => panel.type === 'stat')
  expect(figures).not.toEqual([])
  for (const { title, targets, fieldConfig } of figures) {
    // Of a range it would show the last value, also when all nodes have been dead for long.
    expect(targets[0].instant, title).toBe(true)
    // Without them Grafana shows all below 80 in green, and the rest in red.
    expect(fieldConfig.defaults.thresholds, title).toBeDefined()
  }
})

test('Caddy gives up an idle connection before the node does, or a request on it may get 502', () => {
  const page = readFileSync(join(root, 'docs/operating/tls-and-proxies.md'), 'utf8')
  const seconds = Number(/^ +keepalive (\d+)s$/m.exec(page)?.[1])
  expect(seconds * 1_000).toBeLessThan(keepAliveMs)
})

test('no proxy cuts a phone that pauses for as long as a node grants', () => {
  const page = readFileSync(join(root, 'docs/operating/tls-and-proxies.md'), 'utf8')
  const file = parseClusterFile(read('docker/cluster.json'), 'cluster.json')
  const { options } = resolveCluster(file, 'cluster.json', noOverrides)
  const silentMs = options['max-heartbeat-s'] * 1_000 + options['idle-timeout-ms']
  for (const setting of ['proxy_read_timeout', 'timeout tunnel', 'timeout client']) {
    const minutes = Number(new RegExp(`^ +${setting} (\\d+)m;?$`, 'm').exec(page)?.[1])
    expect(minutes * 60_000, setting).toBeGreaterThan(silentMs)
  }
})
