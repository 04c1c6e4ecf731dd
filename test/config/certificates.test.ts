import { execFileSync } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { chmodSync, copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { makeOwnCertificates, ownTlsOptions } from '../../src/cli/cluster/own-certificates.ts'
import {
  certificateRemarks,
  checkCertificates,
  clientCertificate,
  peerCertificate,
  readCertificate,
} from '../../src/config/certificates.ts'
import { ConfigRefused } from '../../src/config/cluster-file.ts'
import { defaultOptions } from '../../src/config/options.ts'
import type { Options } from '../../src/config/options.ts'

const dir = mkdtempSync(join(tmpdir(), 'flotilla-certificates-'))
const other = join(dir, 'other')
afterAll(() => rmSync(dir, { recursive: true }))
beforeAll(async () => {
  await makeOwnCertificates(dir, Date.now())
  await makeOwnCertificates(other, Date.now())
  writeFileSync(join(dir, 'nonsense'), 'nonsense', { mode: 0o600 })
  const key = createPrivateKey(readFileSync(join(dir, 'tls/node-key.pem')))
  const locked = { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'x' } as const
  writeFileSync(join(dir, 'locked-key'), key.export(locked), { mode: 0o600 })
  writeFileSync(join(dir, 'open-key'), readFileSync(join(dir, 'tls/node-key.pem')))
  chmodSync(join(dir, 'open-key'), 0o644)
  const chain = ['node', 'ca'].map((name) => readFileSync(join(dir, `tls/${name}.pem`), 'utf8'))
  writeFileSync(join(dir, 'cut-off'), chain.join('\n').slice(0, -100))
  const lineLost = chain[1]!.split('\n').filter((_, at) => at !== 3)
  writeFileSync(join(dir, 'line-lost'), [...lineLost, chain[1]].join('\n'))
  writeFileSync(join(dir, 'end-lost'), [chain[1], chain[1]].join('\n').slice(0, -100))
})

const options = (change: Partial<Options> = {}): Options => ({
  ...defaultOptions(),
  ...ownTlsOptions(dir),
  ...change,
})

const faults: readonly (readonly [
  () => Partial<Options>,
  at: string,
  says: string,
  cure: string,
])[] = [
  [() => ({ 'peer-tls-key': '' }), 'peer-tls-key', 'no file', 'PEM'],
  [() => ({ 'peer-tls-cert': join(dir, 'none') }), 'peer-tls-cert', 'ENOENT', 'path'],
  [() => ({ 'peer-tls-cert': join(dir, 'nonsense') }), 'peer-tls-cert', 'no certificate', 'PEM'],
  [() => ({ 'peer-tls-cert': join(dir, 'cut-off') }), 'peer-tls-cert', 'does not take', 'whole'],
  [() => ({ 'peer-tls-key': join(dir, 'nonsense') }), 'peer-tls-key', 'no private key', 'PEM'],
  [
    () => ({ 'peer-tls-key': join(dir, 'locked-key') }),
    'peer-tls-key',
    'no private',
    'openssl pkey',
  ],
  [() => ({ 'peer-tls-key': join(dir, 'tls/node.pem') }), 'peer-tls-key', 'no private', 'swapped'],
  [() => ({ 'peer-tls-key': join(dir, 'open-key') }), 'peer-tls-key', 'everybody', 'chmod 640'],
  [
    () => ({ 'peer-tls-key': join(other, 'tls/node-key.pem') }),
    'peer-tls-key',
    'does not belong',
    'made for',
  ],
  [
    () => ({ 'peer-tls-ca': join(other, 'tls/ca.pem') }),
    'peer-tls-ca',
    'has not signed',
    'all nodes',
  ],
  [() => ({ 'peer-tls-ca': join(dir, 'nonsense') }), 'peer-tls-ca', 'no certificate', 'PEM'],
  [
    () => ({ 'peer-tls-ca': join(dir, 'line-lost') }),
    'peer-tls-ca',
    `1 in ${join(dir, 'line-lost')}`,
    'whole',
  ],
  [
    () => ({ 'peer-tls-ca': join(dir, 'end-lost') }),
    'peer-tls-ca',
    `2 in ${join(dir, 'end-lost')}`,
    'whole',
  ],
]

test('own certificates are good, and made once', async () => {
  expect(readCertificate(options(), peerCertificate)).toMatchObject({ ca: expect.any(String) })
  expect(await makeOwnCertificates(dir, Date.now())).toBe(false)
  const how = ['-x509_strict', '-purpose', 'sslserver', '-verify_ip', '127.0.0.1', '-CAfile']
  const files = [join(dir, 'tls/ca.pem'), join(dir, 'tls/node.pem')]
  const text = execFileSync('openssl', ['verify', ...how, ...files])
  expect(text.toString()).toContain('OK')
  const inAYear = Date.now() + 365 * 24 * 3_600_000
  expect(await makeOwnCertificates(other, inAYear)).toBe(true)
})

test.for([
  ['UTF-16', (own: string, next: string) => Buffer.from(`\ufeff${own}${next}`, 'utf16le')],
  ['an indented part', (own: string, next: string) => own + next.replaceAll(/^(?=.)/gm, '  ')],
] as const)('a chain with %s is read whole', ([, saved]) => {
  const [own, next] = ['node', 'ca'].map((it) => readFileSync(join(dir, `tls/${it}.pem`), 'utf8'))
  writeFileSync(join(dir, 'saved'), saved(`${own}\n`, next!))
  const named = options({ 'client-tls-cert': join(dir, 'saved') })
  expect(readCertificate(named, clientCertificate).cert).toBe(`${own}\n${next}`)
})

test.for(faults)('%s', ([change, at, says, cure]) => {
  try {
    readCertificate(options(change()), peerCertificate)
    expect.unreachable()
  } catch (error) {
    expect(error).toBeInstanceOf(ConfigRefused)
    expect((error as ConfigRefused).complaints).toEqual([
      {
        at: `options.${at}`,
        says: expect.stringContaining(says),
        cure: expect.stringContaining(cure),
      },
    ])
  }
})

test('what clients will hold against it is said', async () => {
  const credentials = readCertificate(options(), clientCertificate)
  const day = 24 * 3_600_000
  const remarks = (addresses: string[], days = 0): string =>
    certificateRemarks(credentials, 'client-tls-cert', addresses, Date.now() + days * day)
      .map(({ says }) => says)
      .join('; ')
  expect(remarks(['127.0.0.1:6060', 'localhost:6061', '[::1]:1'])).toBe('')
  expect(remarks(['chat.example.com:443'])).toContain('known as chat.example.com')
  expect(remarks([], 390)).toContain('ends on')
  expect(remarks([], 400)).toContain('ended on')
  expect(remarks([], -5)).toContain('begins on')
  const check = (days: number): Promise<unknown> => {
    const addresses = ['chat.example.com:443']
    return checkCertificates(options(), addresses, Date.now() + days * day)
  }
  expect(await check(0)).toHaveLength(1)
  await expect(check(400)).rejects.toThrow('renew it')
})

/** Makes NAME.pem and NAME.key, and returns their path without the ending. `by`: such a path of the authority. */
function issue(name: string, extension: string, by?: string): string {
  const path = join(dir, name)
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes']
  const files = ['-config', '/dev/null', '-keyout', `${path}.key`, '-out', `${path}.pem`]
  const signer = by === undefined ? [] : ['-CA', `${by}.pem`, '-CAkey', `${by}.key`]
  const content = ['-subj', `/CN=${name}`, '-addext', extension]
  execFileSync('openssl', ['req', '-x509', ...key, ...files, ...signer, ...content], {
    stdio: 'pipe',
  })
  return path
}

test('a certificate between nodes is tried as TLS would', async () => {
  const [signs, both] = ['basicConstraints=CA:true', 'extendedKeyUsage=serverAuth,clientAuth']
  const root = issue('root', signs)
  const middle = issue('middle', signs, root)
  const ended = join(dir, 'ended')
  await makeOwnCertificates(ended, Date.now() - 4_000 * 24 * 3_600_000)
  copyFileSync(join(ended, 'tls/ca.pem'), `${ended}.pem`)
  copyFileSync(join(ended, 'tls/ca-key.pem'), `${ended}.key`)
  const check = (extension: string, by: string): Promise<unknown> => {
    const own = issue('own', extension, by)
    const files = { 'peer-tls-cert': `${own}.pem`, 'peer-tls-key': `${own}.key` }
    return checkCertificates(options({ ...files, 'peer-tls-ca': `${by}.pem` }), [], Date.now())
  }
  expect(await check(both, root)).toEqual([])
  for (const [extension, by, says] of [
    ['extendedKeyUsage=serverAuth', root, /INVALID_PURPOSE[^]*serverAuth,clientAuth/],
    ['extendedKeyUsage=clientAuth', root, /INVALID_PURPOSE/],
    [both, middle, /ISSUER[^]*the root/],
    [both, ended, /EXPIRED[^]*the authority/],
  ] as const) {
    await expect(check(extension, by)).rejects.toThrow(says)
  }
})
