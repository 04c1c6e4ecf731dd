import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, request as passOn } from 'node:http'
import { connect } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import Provider from 'oidc-provider'
import { describe, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { FlotillaClient } from '../../src/client/client.ts'
import { splitAddress } from '../../src/config/address.ts'
import { hasBrowser, openBrowser } from '../e2e/browser.ts'
import { startNode } from '../../src/node/start-node.ts'
import { realClock } from '../../src/node/system.ts'
import { silentLogger } from '../../src/ports.ts'
import { OpenIdLogin } from '../../src/providers/openid-login.ts'
import { readProviderSettings } from '../../src/providers/settings.ts'
import type { HttpCall } from '../../src/session/http-route.ts'
import type { ProvedLogin } from '../../src/session/login-providers.ts'
import type { Refusal } from '../../src/session/refusal.ts'

/** Follows redirects and fills in forms, as a person with a browser would. */
class Browser {
  readonly #cookies = new Map<string, string>()

  async open(url: string, form?: URLSearchParams): Promise<Response & { readonly at: string }> {
    const cookie = [...this.#cookies].map(([name, value]) => `${name}=${value}`).join('; ')
    const how = form === undefined ? {} : { method: 'POST', body: form }
    const response = await fetch(url, { ...how, redirect: 'manual', headers: { cookie } })
    for (const line of response.headers.getSetCookie()) {
      const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(line) ?? []
      this.#cookies.set(name, value)
    }
    const to = response.headers.get('location')
    return to === null ? Object.assign(response, { at: url }) : this.open(new URL(to, url).href)
  }
}

/** Serves a node below a path, and nothing else. Returns the address of its page. */
async function behindProxy(node: string, path: string): Promise<string> {
  const proxy = createServer((request, response) => {
    const { url = '', headers } = request
    if (!url.startsWith(`${path}/`)) return void response.writeHead(404).end()
    passOn(`http://${node}${url.slice(path.length)}`, { headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    )
      .on('error', () => response.destroy())
      .end()
  })
  proxy.on('upgrade', ({ url = '', headers }, socket) => {
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${String(value)}\r\n`)
    const onward = connect(splitAddress(node))
    onward.write(`GET ${url.slice(path.length)} HTTP/1.1\r\n${lines.join('')}\r\n`)
    pipeline(socket, onward, socket, () => {}) // either side may hang up
  })
  await new Promise<void>((listening) => proxy.listen(0, '127.0.0.1', listening))
  onTestFinished(() => proxy.close().closeAllConnections())
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}${path}`
}

/** The chat page opens at the chat of a link, and does not ask who it is. */
async function logInWithBrowser(chat: string): Promise<void> {
  const browser = await openBrowser()
  try {
    const page = await browser.newPage()
    await page.goto(`${chat}#/slf`)
    const signIn = page.getByRole('button', { name: 'Sign in with Corp Ltd' })
    await signIn.waitFor()
    // As a page of 0.3.7 has left the chats of somebody else.
    const inStore = (call: string): Promise<unknown> =>
      page.evaluate(`new Promise((done) => {
        indexedDB.open('tinode-web').onsuccess = ({ target: { result: db } }) => {
          const request = db.transaction('user', 'readwrite').objectStore('user').${call}
          request.onsuccess = () => done(request.result)
          db.close()
        }
      })`)
    await inStore(`put({ uid: 'usrOfAnother' })`)
    await signIn.click()
    await page.locator('input[name=login]').fill('ben')
    await page.locator('input[name=password]').fill('x')
    await page.locator('button[type=submit]').click()
    await page.locator('input[name=prompt][value=consent]').waitFor({ state: 'attached' })
    await page.locator('button[type=submit]').click()
    await page.locator('#side-caption-panel').getByText('chat', { exact: true }).waitFor()
    await page.locator('#send-message-input').waitFor()
    expect(await page.getByPlaceholder('Password').count()).toBe(0)
    expect(await inStore('getAllKeys()')).not.toContain('usrOfAnother')
  } finally {
    await browser.close()
  }
}

test(
  'a person logs in to the chat page with OpenID Connect',
  { timeout: 150_000, retry: 2 },
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'flotilla-openid-'))
    const server = createServer()
    await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
    const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const client = `127.0.0.1:${(await freePorts(1))[0]}`
    const page = await behindProxy(client, '/team/chat')
    const known = { clientId: 'chat', clientSecret: 'a-secret-of-the-chat' }
    const provider = new Provider(issuer, {
      clients: [
        {
          client_id: known.clientId,
          client_secret: known.clientSecret,
          redirect_uris: [`${page}/login/openid/back`],
        },
      ],
      cookies: { keys: ['only for this test'] },
    })
    const answer = provider.callback()
    server.on('request', (request, response) => void answer(request, response))
    const providers = join(folder, 'logins.json')
    writeFileSync(
      providers,
      JSON.stringify({
        openid: { source: 'corp', name: 'Corp Ltd', issuer, page: `${page}/`, ...known },
      }),
    )
    const node = await startNode({ client, options: { 'login-providers': providers } })
    try {
      const browser = new Browser()
      const login = await browser.open(`${page}/login/openid`)
      expect(login.at).toMatch(`${issuer}/interaction/`)
      const name = new URLSearchParams({ prompt: 'login', login: 'ann', password: 'x' })
      const consent = await browser.open(login.at, name)
      const back = await browser.open(consent.at, new URLSearchParams({ prompt: 'consent' }))
      expect(back.at).toMatch(`${page}/login/openid/back?code=`)
      expect(back.headers.get('set-cookie')).toContain('Path=/team/chat/login/openid;')
      const kept = /data-login="([^"]*)"/.exec(await back.text())?.[1] ?? ''
      const { token } = JSON.parse(kept.replaceAll('&quot;', '"')) as { token: string }
      const chat = new FlotillaClient({ addresses: [client], apiKey: node.apiKey })
      await chat.connect()
      expect(await chat.loginToken(token)).toMatchObject({ kind: 'ok' })
      chat.close()

      if (hasBrowser) await logInWithBrowser(`${page}/`)

      // The same answer again, and one that was begun elsewhere.
      expect((await browser.open(back.at)).status).toBe(400)
      const stranger = await new Browser().open(back.at)
      expect(stranger.status).toBe(400)
      expect(await stranger.text()).toContain('href="/team/chat/login/openid"')
    } finally {
      await node.close()
      await new Promise((closed) => server.close(closed).closeAllConnections())
      rmSync(folder, { recursive: true })
    }
  },
)

test.for(['chat.example.org', 'https://chat.example.org/?a', 'https://chat.example.org/a;b'])(
  '%s is no address of a page, and the error shows one',
  (page) => {
    const folder = mkdtempSync(join(tmpdir(), 'flotilla-openid-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const file = join(folder, 'logins.json')
    const openid = { source: 'corp', issuer: 'https://login.example', clientId: 'chat', page }
    writeFileSync(file, JSON.stringify({ openid }))
    expect(() => readProviderSettings(file)).toThrow('https://example.org/team/chat')
  },
)

interface Scene {
  /** What the other system knows of Ann. */
  readonly claims?: object
  readonly clientAuthMethods?: ['client_secret_basic']
  readonly clientSecret?: string
  /** The settings name this for the other system, whose address it gets. */
  readonly issuer?: (address: string) => string
  readonly isUserInfoDown?: true
  readonly cancels?: true
  /** To which a link has led her. */
  readonly chat?: string
  readonly refusal?: Refusal
}

/** Ann logs in. The routes and the other system share one server, and there is no cluster. */
async function logIn({ claims, clientAuthMethods, clientSecret = 'right', ...scene }: Scene) {
  const server = createServer()
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  onTestFinished(() => server.close().closeAllConnections())
  const page = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const other = new Provider(page, {
    clients: [
      { client_id: 'chat', client_secret: 'right', redirect_uris: [`${page}/login/openid/back`] },
    ],
    cookies: { keys: ['only for this test'] },
    claims: { openid: ['sub'], profile: ['name', 'preferred_username', 'picture'] },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...claims }) }),
    ...(clientAuthMethods && { clientAuthMethods }),
  }).callback()
  const seen = { admitted: [] as ProvedLogin[], warnings: [] as object[] }
  const { routes } = new OpenIdLogin(
    { source: 'corp', issuer: scene.issuer?.(page) ?? page, page, clientId: 'chat', clientSecret },
    {
      clock: realClock,
      logger: { ...silentLogger, warn: (fields) => seen.warnings.push(fields) },
      admit: async (proved) => (
        seen.admitted.push(proved),
        scene.refusal ?? { token: 't', expires: 1 }
      ),
    },
  )
  server.on('request', (request, response) => {
    const { pathname, searchParams: query } = new URL(page + request.url!)
    const call = { request, response, path: pathname, query } as HttpCall
    const route = routes.find(({ path }) => path === pathname)
    request.url = request.url!.replace(/^\/+/, '/')
    if (pathname === '/me' && scene.isUserInfoDown) response.writeHead(500).end()
    else void (route ? route.handle(call) : other(request, response))
  })
  const browser = new Browser()
  const first = await browser.open(`${page}/login/openid?chat=${scene.chat ?? ''}`)
  const outcome = async (last: Response) => ({
    status: last.status,
    html: await last.text(),
    ...seen,
  })
  if (!first.ok) return outcome(first)
  const { at } = first
  if (scene.cancels) return outcome(await browser.open(`${at}/abort`))
  const consent = await browser.open(at, new URLSearchParams({ prompt: 'login', login: 'ann' }))
  return outcome(await browser.open(consent.at, new URLSearchParams({ prompt: 'consent' })))
}

describe('with a system that keeps to the standard', () => {
  const shown = (it: object) => ({ status: 200, admitted: [{ profile: { public: it } }] })
  const has = (text: string) => ({ html: expect.stringContaining(text) })
  const badSecret = { status: 502, warnings: [{ answer: { error: 'invalid_client' } }] }
  const clientAuthMethods: Scene['clientAuthMethods'] = ['client_secret_basic']
  test.for<[string, Scene, object]>([
    [
      'name and picture come from UserInfo',
      { claims: { name: 'Ann', picture: 'a.png' } },
      shown({ fn: 'Ann', photo: { ref: 'a.png' } }),
    ],
    ['a user name stands in', { claims: { preferred_username: 'ann' } }, shown({ fn: 'ann' })],
    ['UserInfo may fail', { isUserInfoDown: true }, { status: 200, warnings: [{}] }],
    ['the secret may have to be in the header', { clientAuthMethods }, { status: 200 }],
    ['the log names a wrong secret', { clientSecret: 'wrong' }, badSecret],
    ['also one in the header', { clientSecret: 'wrong', clientAuthMethods }, badSecret],
    [
      'the log names the issuer that is meant',
      { issuer: (it) => `${it}//` },
      {
        status: 502,
        warnings: [{ cure: expect.stringMatching(/calls itself "http:[^"]+\d".*openid.issuer/) }],
      },
    ],
    [
      'and the status where there is none',
      { issuer: (it) => `${it}/realms/typo` },
      { status: 502, warnings: [{ answer: { status: 404 } }] },
    ],
    ['people may cancel', { cancels: true }, { status: 403, warnings: [] }],
    ['a link holds', { chat: 'grpA' }, has('data-chat="grpA"')],
    ['also for another try', { chat: 'grpA', cancels: true }, has('/login/openid?chat=grpA"')],
    ['what is no name of a chat is dropped', { chat: 'two words' }, has('data-chat=""')],
    ['a suspended user is refused', { refusal: { error: 'denied' } }, { status: 403 }],
    ['an outage is no refusal', { refusal: { error: 'no-owner' } }, { status: 503 }],
  ])('%s', async ([, scene, outcome]) => {
    expect(await logIn(scene)).toMatchObject(outcome)
  })
})
