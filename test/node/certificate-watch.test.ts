import { execFileSync, spawn } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import {
  copyFileSync,
  mkdtempSync,
  promises,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { makeOwnCertificates, ownTlsOptions } from '../../src/cli/cluster/own-certificates.ts'
import { clientCertificate, peerCertificate } from '../../src/config/certificates.ts'
import { defaultOptions } from '../../src/config/options.ts'
import { certificatesOf, CertificateWatch } from '../../src/node/certificate-watch.ts'
import { signalsAtExit } from '../config/at-exit.ts'
import { Seen } from '../peer/surroundings.ts'

const dir = mkdtempSync(join(tmpdir(), 'flotilla-watch-'))
afterAll(() => rmSync(dir, { recursive: true }))

test('new files are taken when both are there, and a broken one leaves the old', async () => {
  const [old, fresh] = [join(dir, 'old'), join(dir, 'fresh')]
  await makeOwnCertificates(old, Date.now())
  await makeOwnCertificates(fresh, Date.now())
  const seen = new Seen()
  const timers = { after: () => () => {}, every: () => () => {}, soon: () => {} }
  const clock = { now: () => Date.now(), monotonic: () => 0 }
  const options = { ...defaultOptions(), ...ownTlsOptions(old) }
  const watch = new CertificateWatch(options, clientCertificate, {
    clock,
    timers,
    logger: seen.logger,
  })
  const told: string[] = []
  watch.onChange(({ cert }) => told.push(cert))
  const before = watch.current()
  const look = async (): Promise<void> => {
    await watch.look()
    await watch.look()
  }
  await look()

  copyFileSync(join(fresh, 'tls/node.pem'), join(old, 'tls/node.pem'))
  await watch.look()
  copyFileSync(join(fresh, 'tls/node-key.pem'), join(old, 'tls/node-key.pem'))
  await look()
  expect(told).toEqual([watch.current().cert])
  expect(watch.current()).not.toEqual(before)
  expect(seen.lines.filter((line) => line.startsWith('error'))).toEqual([])

  const good = watch.current()
  writeFileSync(join(old, 'tls/node.pem'), 'half a fi')
  await look()
  await look()
  rmSync(join(old, 'tls/node-key.pem'))
  await look()
  expect(watch.current()).toBe(good)
  const errors = seen.lines.filter((line) => line.startsWith('error'))
  expect(errors).toHaveLength(2)
  expect(errors[0]).toContain('the old one stays')
  expect(errors[0]).toContain('client-tls-cert')
  expect(told).toHaveLength(1)
})

test('a fault ends when a link leads to the file in use again', async () => {
  const own = join(dir, 'linked')
  await makeOwnCertificates(own, Date.now())
  const link = join(own, 'current.pem')
  const point = (to: string): void => (rmSync(link, { force: true }), symlinkSync(to, link))
  point(join(own, 'tls/node.pem'))
  const options = { ...defaultOptions(), ...ownTlsOptions(own), 'client-tls-cert': link }
  const watch = new CertificateWatch(options, clientCertificate, {
    clock: { now: () => Date.now(), monotonic: () => 0 },
    timers: { after: () => () => {}, every: () => () => {}, soon: () => {} },
    logger: new Seen().logger,
  })
  const faults: boolean[] = []
  for (const file of ['tls/node.pem', 'tls/node-key.pem', 'tls/node.pem']) {
    point(join(own, file))
    for (let look = 0; look < 2; look++) await watch.look()
    faults.push(watch.fault !== undefined)
  }
  expect(faults).toEqual([false, true, false])
})

test('files that are replaced before the first look are taken', async () => {
  const own = join(dir, 'early')
  await makeOwnCertificates(own, Date.now())
  const watch = new CertificateWatch(
    { ...defaultOptions(), ...ownTlsOptions(own) },
    clientCertificate,
    {
      clock: { now: () => Date.now(), monotonic: () => 0 },
      timers: { after: () => () => {}, every: () => () => {}, soon: () => {} },
      logger: new Seen().logger,
    },
  )
  const before = watch.current()
  rmSync(own, { recursive: true })
  await makeOwnCertificates(own, Date.now())
  await watch.look()
  await watch.look()
  expect(watch.current()).not.toEqual(before)
})

test.for([
  ['has ended is never taken', -400, 'ended on', false],
  ['has not begun is taken when it does', 3, 'begins on', true],
] as const)('a certificate that %s', async ([, days, says, isTakenLater]) => {
  const dayMs = 24 * 3_600_000
  const own = join(dir, `made-on-day-${days}`)
  let now = Date.now()
  await makeOwnCertificates(own, now)
  const seen = new Seen()
  const options = { ...defaultOptions(), ...ownTlsOptions(own) }
  const watch = new CertificateWatch(options, clientCertificate, {
    clock: { now: () => now, monotonic: () => 0 },
    timers: { after: () => () => {}, every: () => () => {}, soon: () => {} },
    logger: seen.logger,
  })
  const before = watch.current()
  rmSync(own, { recursive: true })
  await makeOwnCertificates(own, now + days * dayMs)
  for (let look = 0; look < 4; look++) await watch.look()
  expect(watch.current()).toBe(before)
  now += 3 * dayMs
  await watch.look()
  expect(watch.current() !== before).toBe(isTakenLater)
  const errors = seen.lines.filter((line) => line.startsWith('error'))
  expect(errors).toEqual([expect.stringContaining(says)])
})

test('the ends are those of the certificates in use; between nodes the authority counts, too', async () => {
  const own = join(dir, 'ends')
  const endOf = (file: string): number =>
    Date.parse(new X509Certificate(readFileSync(join(own, 'tls', file))).validTo)
  let now = Date.now() - 3_450 * 24 * 3_600_000
  await makeOwnCertificates(own, now)
  const seen = new Seen()
  const certificates = certificatesOf(
    { ...defaultOptions(), ...ownTlsOptions(own) },
    {
      clock: { now: () => now, monotonic: () => 0 },
      timers: { after: () => () => {}, every: () => () => {}, soon: () => {} },
      logger: seen.logger,
      metrics: seen,
    },
  )
  const shown = (of: string): number =>
    seen.values.get(`${of}_certificate_end_timestamp_seconds`)! * 1_000
  const ends = () => [shown('client'), shown('peer'), certificates.peerEnds()]
  const first = endOf('node.pem')
  expect(ends()).toEqual([first, first, first])

  now = Date.now() // the new certificate outlasts its authority
  await makeOwnCertificates(own, now)
  for (const watch of [certificates.client, certificates.peer?.credentials] as CertificateWatch[]) {
    await watch.look()
    await watch.look()
  }
  expect(endOf('node.pem')).toBeGreaterThan(endOf('ca.pem'))
  expect(ends()).toEqual([endOf('node.pem'), endOf('ca.pem'), endOf('ca.pem')])
})

test('files with which nodes cannot link replace nothing, and prevent no start', async () => {
  const own = join(dir, 'unlinked')
  const seen = new Seen()
  const started = (): CertificateWatch =>
    new CertificateWatch({ ...defaultOptions(), ...ownTlsOptions(own) }, peerCertificate, {
      // By this clock the dates are right, so only the handshake finds the fault.
      clock: { now: () => Date.now() - 400 * 24 * 3_600_000, monotonic: () => 0 },
      timers: { after: () => () => {}, every: () => () => {}, soon: () => {} },
      logger: seen.logger,
    })
  await makeOwnCertificates(own, Date.now())
  const running = started()
  const before = running.current()
  rmSync(own, { recursive: true })
  await makeOwnCertificates(own, Date.now() - 400 * 24 * 3_600_000)
  for (const watch of [running, started()]) {
    for (let look = 0; look < 3; look++) await watch.look()
    expect(watch.fault).toContain('CERT_HAS_EXPIRED')
  }
  expect(running.current()).toBe(before)
  expect(seen.lines.filter((line) => line.startsWith('error'))).toEqual([
    expect.stringContaining('the old one stays'),
    expect.stringContaining('other nodes refuse'),
  ])
})

test('files on a share that hangs take one thread of the pool, however often they are looked at', async () => {
  const folder = join(dir, 'hanging')
  await makeOwnCertificates(folder, Date.now())
  const watch = new CertificateWatch(
    { ...defaultOptions(), ...ownTlsOptions(folder) },
    peerCertificate,
    {
      clock: { now: () => Date.now(), monotonic: () => 0 },
      timers: { after: () => () => {}, every: () => () => {}, soon: () => {} },
      logger: new Seen().logger,
    },
  )
  const { stat } = promises
  let threads = 0
  promises.stat = () => new Promise<never>(() => threads++)
  syncBuiltinESMExports()
  onTestFinished(() => {
    promises.stat = stat
    syncBuiltinESMExports()
  })
  void watch.look()
  await watch.look()
  expect(threads).toBe(1)
})

test('a file that hangs when it is read holds up neither the node nor its exit, and is told', async () => {
  const folder = join(dir, 'unread')
  await makeOwnCertificates(folder, Date.now())
  const seen = new Seen()
  let monotonic = 0
  const watch = new CertificateWatch(
    { ...defaultOptions(), ...ownTlsOptions(folder) },
    clientCertificate,
    {
      clock: { now: () => Date.now(), monotonic: () => monotonic },
      timers: { after: () => () => {}, every: () => () => {}, soon: () => {} },
      logger: seen.logger,
    },
  )
  // Who reads a pipe waits until its writer is done, as on a share whose server is gone.
  const file = join(folder, 'tls/node.pem')
  rmSync(file)
  execFileSync('mkfifo', [file])
  const writer = spawn('sh', ['-c', 'exec 3> "$0"; echo; exec sleep 10', file])
  onTestFinished(() => void writer.kill())
  const exit = signalsAtExit()
  await watch.look()
  const looking = watch.look()
  await once(writer.stdout, 'data') // the file is open
  rmSync(file)
  monotonic += 5_000
  for (let look = 0; look < 3; look++) await watch.look()
  expect(seen.lines.filter((line) => line.includes('do not answer'))).toHaveLength(1)
  expect(exit()).toEqual(['SIGKILL'])
  writer.kill()
  await looking
  expect(exit()).toEqual([])
})
