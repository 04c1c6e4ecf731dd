import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { iceServers, isIceUrl } from '../../src/session/ice-servers.ts'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'

const options = {
  urls: ['stun:stun.example.org:3478', 'turn:127.0.0.1:3478?transport=udp'],
  turnSecret: 's3cret',
  lifetimeS: 600,
}

test('STUN servers need no credentials, TURN servers get short-lived ones', () => {
  expect(iceServers(options, 'abc', 1_000_000_500)).toEqual([
    { urls: ['stun:stun.example.org:3478'] },
    {
      urls: ['turn:127.0.0.1:3478?transport=udp'],
      username: '1000600:abc',
      credential: 'Pu0wa17AQu9qo1HazK727+m0zHw=',
    },
  ])
  expect(iceServers({ ...options, turnSecret: '' }, 'abc', 0)).toEqual([
    { urls: [options.urls[0]] },
    { urls: [options.urls[1]] },
  ])
})

test.each([
  ['stun:stun.example.org:3478', true],
  ['turns:turn.example.org:5349?transport=tcp', true],
  ['turn:[::1]:3478', true],
  ['https://turn.example.org', false],
  ['stun:a b', false],
  ['turn:chat:word@turn.example.org', false],
  ['stun:', false],
])('%s: %s', (url, is) => expect(isIceUrl(url)).toBe(is))

const isMissing = spawnSync('turnserver', ['--help']).error !== undefined

test.skipIf(isMissing)(
  'coturn relays for who has such credentials (skipped without coturn)',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'turn-'))
    const [port] = await freePorts(1)
    const settings =
      `-n --no-cli --no-tls --no-dtls --allow-loopback-peers --log-file=stdout --realm=test ` +
      `--use-auth-secret --static-auth-secret=s3cret --listening-ip=127.0.0.1 --relay-ip=127.0.0.1 ` +
      `--listening-port=${port} --userdb=${folder}/db --pidfile=${folder}/pid`
    const server = spawn('turnserver', settings.split(' '))
    try {
      const [, turn] = iceServers(options, 'abc', Date.now()) as {
        username: string
        credential: string
      }[]
      const relays = (password: string): Promise<boolean> =>
        new Promise((resolve) => {
          const who = ['-u', turn!.username, '-w', password]
          const where = ['-p', `${port}`, '127.0.0.1']
          const client = spawn('turnutils_uclient', ['-y', '-n', '1', '-m', '1', ...who, ...where])
          client.on('exit', (code) => resolve(code === 0))
        })
      while (!(await relays(turn!.credential))) expect(server.exitCode).toBe(null) // it is starting
      expect(await relays('wrong')).toBe(false)
    } finally {
      server.kill()
      rmSync(folder, { recursive: true, force: true })
    }
  },
  30_000,
)
