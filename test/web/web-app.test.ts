import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { request } from 'node:http'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { webAppRoutes } from '../../src/web/web-app.ts'
import { TestEdge } from '../session/edge-fixture.ts'

const folder = mkdtempSync(join(tmpdir(), 'flotilla-web-'))
const nodes: string[] = []
const best = ['10.0.0.3:6060']
const signIn = { name: 'Corp', address: 'https://chat.example.org/login/openid' }
const ways = { signIn, signUp: 'open', codesBy: 'email', needsAddress: false } as const
let edge: TestEdge
let address = ''

beforeAll(async () => {
  mkdirSync(join(folder, 'umd'))
  writeFileSync(join(folder, 'index.html'), '<title>page</title>')
  writeFileSync(join(folder, 'umd/app.js'), 'app')
  writeFileSync(join(folder, 'large.js'), Buffer.alloc(16_000_000))
  writeFileSync(join(folder, 'gone.js'), 'gone')
  const deps = { folder, apiKey: 'the-key', addresses: () => nodes, best: () => best, ways }
  const routes = webAppRoutes({
    ...deps,
    get address() {
      return address
    },
  })
  edge = await TestEdge.open({}, routes)
  address = `127.0.0.1:${edge.port}`
  nodes.push(address, '10.0.0.2:6060', '[fd00::4]:6060', '[fd00::5]:6060', ...best)
})
afterAll(async () => {
  await edge.edge.close()
  rmSync(folder, { recursive: true })
})

const get = (path: string, init: RequestInit = {}) => fetch(`http://${address}${path}`, init)

test('the page is at the root, and nothing from elsewhere runs in it', async () => {
  const response = await get('/')
  expect(await response.text()).toContain('<title>page</title>')
  const policy = response.headers.get('content-security-policy') ?? ''
  expect(policy).toContain("default-src 'none'; script-src 'self';")
  expect(policy).toContain("frame-ancestors 'none'")
  expect(policy).toContain('ws://10.0.0.2:6060')
  expect(response.headers.get('cache-control')).toBe('no-cache')
})

test('files under an address with their version are kept, others are asked for again', async () => {
  expect((await get('/umd/app.js?v=1')).headers.get('cache-control')).toContain('immutable')
  const fresh = await get('/umd/app.js')
  expect(fresh.headers.get('cache-control')).toBe('no-cache')
  const etag = fresh.headers.get('etag') ?? ''
  expect((await get('/umd/app.js', { headers: { 'if-none-match': etag } })).status).toBe(304)
})

test('the page is told the key, and the nodes, the best one first, when it was asked for at this one', async () => {
  const own = address
  for (const host of [own, `localhost:${edge.port}`]) {
    const told = await (await fetch(`http://${host}/cluster.js`)).text()
    const nodes = [...best, own, '10.0.0.2:6060']
    expect(JSON.parse(told.replace('window.flotilla=', ''))).toEqual({
      apiKey: 'the-key',
      nodes,
      ...ways,
    })
  }
  address = 'chat.example.com' // known by another name: the request came through a proxy
  try {
    const through = await fetch(`http://${own}/cluster.js`)
    const said = JSON.stringify({ apiKey: 'the-key', nodes: [], ...ways })
    expect(await through.text()).toBe(`window.flotilla=${said}\n`)
  } finally {
    address = own
  }
})

test('of nodes with IPv6 addresses a page knows only its own', async () => {
  const own = address
  address = '[fd00::4]:6060'
  onTestFinished(() => void (address = own))
  const asked = request(`http://${own}/cluster.js`, { headers: { host: address } }).end()
  const [answer] = await once(asked, 'response')
  expect(await text(answer)).toContain('"10.0.0.2:6060","[fd00::4]:6060"]')
})

test.for(['/nothing', '/../package.json', '/%2e%2e/package.json', '/umd', '/.hidden'])(
  '%s is not there',
  async (path) => {
    expect((await get(path)).status).toBe(404)
  },
)

test.for([
  ['bytes=1-1', 206, 'p'],
  ['bytes=1-', 206, 'pp'],
  ['bytes=0-0', 200, 'app'],
  ['bytes=-1', 200, 'app'],
] as const)('%s gets that part, or all of the file', async ([range, status, text]) => {
  const response = await get('/umd/app.js', { headers: { range } })
  expect([response.status, await response.text()]).toEqual([status, text])
})

/** How often this process has the file open. */
function timesOpen(name: string): number {
  const links = readdirSync('/proc/self/fd').map((fd) => `/proc/self/fd/${fd}`)
  return links.filter((link) => existsSync(link) && readlinkSync(link).endsWith(name)).length
}

test.runIf(process.platform === 'linux')(
  'a client that goes away leaves no file open',
  async () => {
    const client = connect(edge.port, '127.0.0.1')
    client.write('GET /large.js HTTP/1.1\r\nhost: a\r\n\r\n')
    await expect.poll(() => timesOpen('/large.js')).toBe(1)
    client.destroy()
    await expect.poll(() => timesOpen('/large.js')).toBe(0)
  },
)

test('a file that cannot be read costs one request', async () => {
  rmSync(join(folder, 'gone.js'))
  await expect(get('/gone.js', { signal: AbortSignal.timeout(3_000) })).rejects.toThrow(
    'fetch failed',
  )
  expect((await get('/')).status).toBe(200)
})

test('a build without the page serves none', () => {
  const deps = { apiKey: '', address: '', addresses: () => [], best: () => [], ways }
  expect(webAppRoutes({ ...deps, folder: join(folder, 'none') })).toEqual([])
})
