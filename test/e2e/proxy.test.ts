import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { FlotillaClient, Publisher } from '../../src/client/client.ts'
import type { Data } from '../../src/client/protocol.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { root } from '../tidy-scan.ts'
import { runProgram, TestCluster, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'
import { stockApiKey } from './stock-client.ts'

const nginx = '/usr/sbin/nginx'
const clients = 1_000
const password = 'correct horse'

/** Nginx with the lines of docs/operating/tls-and-proxies.md, before all nodes of a cluster. */
class Proxy implements AsyncDisposable {
  readonly address: string
  readonly #folder: string
  #process: ChildProcess

  private constructor(port: number, folder: string) {
    this.address = `127.0.0.1:${port}`
    this.#folder = folder
    this.#process = this.#launch()
  }

  static async start(cluster: TestCluster): Promise<Proxy> {
    const [port] = await freePorts(1)
    const folder = join(cluster.dir, 'nginx')
    mkdirSync(folder)
    writeFileSync(join(folder, 'nginx.conf'), configuration(port!, folder, cluster))
    const proxy = new Proxy(port!, folder)
    await proxy.#answers()
    return proxy
  }

  /** Its old processes keep the connections that they have. */
  reload(): void {
    this.#process.kill('SIGHUP')
  }

  async restart(): Promise<void> {
    await this[Symbol.asyncDispose]()
    this.#process = this.#launch()
    await this.#answers()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const gone = once(this.#process, 'exit')
    this.#process.kill()
    await gone
  }

  #launch(): ChildProcess {
    const words = ['-p', this.#folder, '-c', join(this.#folder, 'nginx.conf')]
    return spawn(nginx, words, { stdio: 'inherit' })
  }

  async #answers(): Promise<void> {
    await until('nginx', () => fetch(`http://${this.address}/`))
  }
}

describe.runIf(existsSync(nginx))('behind nginx', () => {
  test('a thousand clients are spread over the nodes', { timeout: 120_000 }, async () => {
    await using cluster = await TestCluster.start(3, { 'trusted-proxies': ['127.0.0.1'] })
    await using proxy = await Proxy.start(cluster)
    const open: RawClient[] = []
    while (open.length < clients) {
      const more = Array.from({ length: 50 }, () => RawClient.connect(proxy.address))
      open.push(...(await Promise.all(more)))
    }
    const nodes = await Promise.all([0, 1, 2].map((i) => cluster.admin(i, '/v1/status')))
    const sessions = nodes.map(({ body }) => body.sessions as number)
    expect(sessions.reduce((sum, count) => sum + count)).toBe(clients)
    expect(Math.min(...sessions)).toBeGreaterThan(clients / 5)
    for (const client of open) client.close()

    // A node that is not ready gets none of them.
    const { out } = await runProgram(
      'admin',
      'token',
      '--config',
      join(cluster.dir, 'cluster.json'),
    )
    const headers = { authorization: `Bearer ${out.trim()}` }
    await fetch(`http://${cluster.nodes[0]!.admin}/v1/drain`, { method: 'POST', headers })
    for (const _ of cluster.nodes) (await RawClient.connect(proxy.address)).close()
  })

  test(
    'a bot with the stock SDK answers each message once, whoever dies',
    { timeout: 120_000 },
    async () => {
      await using cluster = await TestCluster.start(3, { 'trusted-proxies': ['127.0.0.1'] })
      await using proxy = await Proxy.start(cluster)
      const [echo, ann] = await Promise.all(['echo', 'ann'].map((login) => signUp(proxy, login)))
      const name = echo!.user!
      echo!.close()
      const heard: string[] = []
      const data = ({ from, content }: Data) => void (from === name && heard.push(String(content)))
      await ann!.subscribe(name, { data })
      const words = ['examples/stock-bot.mjs', proxy.address, 'echo', password]
      const bot = spawn(process.execPath, words, { cwd: root, stdio: 'inherit' })
      const publisher = new Publisher(ann!)
      const expected: string[] = []
      let goesOn = true
      const talk = async () => {
        for (let n = 1; goesOn; n++) {
          expect((await publisher.publish(name, `${n}`)).kind).toBe('ok')
          expected.push(`You said: ${n}`)
          await pause(60)
        }
      }
      const answersGoOn = () => {
        const before = expected.length
        return until('an answer', () => heard.length > before, 30_000)
      }
      const disturb = async () => {
        await answersGoOn()
        proxy.reload()
        await answersGoOn()
        const owner = await cluster.ownerOf(p2pName(name as UserId, ann!.user as UserId))
        await Promise.all([proxy.restart(), cluster.stop(owner!, 'SIGKILL')])
        await answersGoOn()
      }
      try {
        await Promise.all([talk(), disturb().finally(() => (goesOn = false))])
        await until('all answers', () => heard.length >= expected.length, 30_000)
        expect(heard).toEqual(expected)
        expect(bot.exitCode).toBe(null)
      } finally {
        bot.kill()
        ann!.close()
      }
    },
  )
})

async function signUp(proxy: Proxy, login: string): Promise<FlotillaClient> {
  const client = new FlotillaClient({ addresses: [proxy.address], apiKey: stockApiKey })
  await client.connect()
  await client.createAccount({ login, password, public: { fn: login } })
  return client
}

/** What the page says, for this machine: other addresses, and no TLS. */
function configuration(port: number, folder: string, { nodes }: TestCluster): string {
  const page = readFileSync(join(root, 'docs/operating/tls-and-proxies.md'), 'utf8')
  const [main, http] = [...page.matchAll(/```nginx\n(.*?)```/gs)].map(([, lines]) => lines!)
  const local = http!
    .replaceAll(/10\.0\.0\.(\d):6060/g, (_, n: string) => nodes[Number(n) - 1]!.client)
    .replace('listen 443 ssl', `listen 127.0.0.1:${port}`)
    .replaceAll(/ssl_certificate.*/g, '')
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${folder}/${kind};`,
  )
  return [
    `daemon off; pid ${folder}/pid; error_log ${folder}/error.log;`,
    main,
    `http { access_log off; ${temporary.join(' ')}`,
    local,
    '}',
  ].join('\n')
}
