import { randomBytes } from 'node:crypto'
import { request } from 'node:http'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { work } from '../../src/edge/work-debts.ts'
import { parseFileUrl } from '../../src/ids/file-id.ts'
import { anna, FileWorld } from './file-world.ts'

/** What clients see of the two addresses (protocol.md 10), one row each. */
let world: FileWorld
beforeAll(async () => {
  world = await FileWorld.of(1, { userQuotaBytes: 20_000_000 })
})
afterAll(() => world[Symbol.asyncDispose]())

const signedIn = { 'x-tinode-apikey': 'key', 'x-tinode-auth': 'Token x' }
const loggedOut = { ...signedIn, 'x-tinode-auth': 'Token void' }

interface Answer {
  readonly status: number
  readonly ctrl: Record<string, any>
}

type Field = readonly [name: string, value: string | Blob]

async function post(
  fields: readonly Field[],
  headers: Record<string, string> = signedIn,
): Promise<Answer> {
  const body = new FormData()
  for (const [name, value] of fields) {
    if (typeof value === 'string') body.append(name, value)
    else body.append(name, value, '../../etc/passwd')
  }
  const answer = await fetch(world.url(1, '/v0/file/u/'), { method: 'POST', headers, body })
  const text = await answer.text()
  expect(text).toMatch(/^\{"ctrl":\{/)
  return { status: answer.status, ctrl: (JSON.parse(text) as { ctrl: object }).ctrl }
}

const file = (bytes: Uint8Array<ArrayBuffer> | string, type = ''): Field => {
  return ['file', new Blob([bytes], { type })]
}
const png = Buffer.from('89504e470d0a1a0a0000000d49484452', 'hex')

describe('uploads', () => {
  const id: Field = ['id', '7']
  const avatar: Field = ['topic', 'newacc']
  const keyed = { 'x-tinode-apikey': 'key' }
  test.for<[string, Field[], Record<string, string>, number]>([
    ['as the JavaScript SDK sends it', [file('x'), id, ['topic', 'grpX']], signedIn, 200],
    ['as Android sends it', [id, ['topic', 'grpX'], file('x')], signedIn, 200],
    ['an empty file', [file('')], signedIn, 200],
    ['an avatar at sign-up', [file('x'), avatar], keyed, 200],
    ['key and user in the form', [['apikey', 'key'], ['secret', 'x'], file('x')], {}, 200],
    ['the same behind the file', [file('x'), ['apikey', 'key'], ['secret', 'x']], {}, 200],
    ['no file', [id], signedIn, 400],
    ['another part than `file`', [['data', new Blob(['x'])]], signedIn, 400],
    ['too many fields', [file('x'), ...Array<Field>(20).fill(id)], signedIn, 400],
    ['a field that is too long', [['id', 'x'.repeat(10_000)], file('x')], signedIn, 400],
    ['nobody', [file('x')], keyed, 401],
    ['a token that is void', [file('x'), avatar], loggedOut, 401],
    ['a void token behind the file', [file('x'), ['secret', 'Token void']], keyed, 401],
    ['no key', [file('x')], { 'x-tinode-auth': 'Token x' }, 403],
    ['too large', [file(Buffer.alloc(3_000_001))], signedIn, 413],
    ['too large for a stranger', [file(Buffer.alloc(1_100_000)), avatar], keyed, 413],
  ])('%s', async ([, fields, headers, code]) => {
    const { status, ctrl } = await post(fields, headers)
    expect({ status, code: ctrl['code'] }).toEqual({ status: code, code })
    if (code === 200) expect(parseFileUrl(ctrl['params'].url)).not.toBe(null)
    await expect.poll(() => world.unfinished()).toEqual([])
  })

  test('the id comes back, also with a refusal', async () => {
    expect((await post([file('x'), id])).ctrl['id']).toBe('7')
    expect((await post([id, file('x')], keyed)).ctrl['id']).toBe('7')
  })

  test('a login that was revoked while the file came counts no more', async () => {
    await using own = await FileWorld.of(1)
    const defacs = { auth: 0, anon: 0 }
    const account = { uid: anna, level: 'auth', at: 1, defacs, tags: [] } as const
    await own.ask(anna, { kind: 'account-create', account })
    const upload = async (): Promise<number> => {
      const body = new FormData()
      body.append('file', new Blob(['x']), 'a')
      const init = { method: 'POST', headers: signedIn, body }
      return (await fetch(own.url(1, '/v0/file/u/'), init)).status
    }
    expect(await upload()).toBe(200)
    await own.ask(anna, { kind: 'revoke', by: '' })
    expect(await upload()).toBe(401)
  })

  test('nor does one that is revoked while the file is stored, as by an erasure', async () => {
    await using own = await FileWorld.of(1)
    const defacs = { auth: 0, anon: 0 }
    const account = { uid: anna, level: 'auth', at: 1, defacs, tags: [] } as const
    await own.ask(anna, { kind: 'account-create', account })
    const { copies } = own.nodes.get(1)!
    const place = copies.place.bind(copies)
    copies.place = (...it) => own.ask(anna, { kind: 'revoke', by: '' }).then(() => place(...it))
    expect(await statusAt(own, signedIn)).toBe(401)
    expect(await own.ask('use:all', { kind: 'file-usage' })).toEqual({ files: 0, bytes: 0 })
  })

  async function statusAt(at: FileWorld, headers: Record<string, string>): Promise<number> {
    const body = new FormData()
    body.append('topic', 'newacc')
    body.append('file', new Blob([Buffer.alloc(100_000)]), 'a')
    return (await fetch(at.url(1, '/v0/file/u/'), { method: 'POST', headers, body })).status
  }

  test('where nobody can sign up, strangers store nothing', async () => {
    await using own = await FileWorld.of(1, { takesStrangers: false })
    expect([await statusAt(own, keyed), await statusAt(own, signedIn)]).toEqual([401, 200])
  })

  test('strangers get a small part of the quota in each grace time, and one address not all of it', async () => {
    await using own = await FileWorld.of(1, { clusterQuotaBytes: 16 * 400_000 })
    const from = async (addresses: string): Promise<number[]> => {
      const statuses: number[] = []
      for (const it of addresses) statuses.push(await statusAt(own, { ...keyed, 'x-address': it }))
      return statuses
    }
    expect(await from('aaaabc')).toEqual([200, 200, 200, 422, 200, 422])
    expect(await statusAt(own, signedIn)).toBe(200)
    own.later += 3_600_000
    expect(await from('ac')).toEqual([200, 200])
  })

  test('PUT does the same', async () => {
    const body = new FormData()
    body.append('file', new Blob(['x']), 'a')
    const answer = await fetch(world.url(1, '/v0/file/u/'), {
      method: 'PUT',
      headers: signedIn,
      body,
    })
    expect(answer.status).toBe(200)
  })

  test.for([
    ['no form', 'application/json', '{}'],
    ['no boundary', 'multipart/form-data', 'x'],
    ['a boundary that never comes', 'multipart/form-data; boundary=b', 'x'],
    [
      'a part that never ends',
      'multipart/form-data; boundary=b',
      '--b\r\ncontent-disposition: form-data; name="file"; filename="a"\r\n\r\nx',
    ],
  ])('a broken form: %s', async ([, type, body]) => {
    const headers = { ...signedIn, 'content-type': type! }
    const answer = await fetch(world.url(1, '/v0/file/u/'), {
      method: 'POST',
      headers,
      body: body!,
    })
    expect(answer.status).toBe(400)
    await expect.poll(() => world.unfinished()).toEqual([])
  })

  const start = (name: string): string =>
    `\r\n--b\r\ncontent-disposition: form-data; name="${name}"; filename="a"\r\n\r\n`
  test.for([
    ['in the file', start('file'), ''],
    ['before the first part', '', start('file')],
    ['in another file', start('other'), start('file')],
    ['behind the last part', `${start('file')}\r\n--b--`, ''],
  ])('P10: a stranger pays for bytes %s', async ([, before, after]) => {
    const body = `${before}${'x'.repeat(1_000_000)}${after}\r\n--b--`
    const headers = { 'content-type': 'multipart/form-data; boundary=b' }
    world.paidMs = 0
    await fetch(world.url(1, '/v0/file/u/'), { method: 'POST', headers, body })
    const forParts = world.paidMs - 1_000_000 * work.fileByteIn
    expect(forParts).toBeGreaterThan(0)
    expect(forParts).toBeLessThan(4 * work.formPart)
  })

  test('one address cannot take all places for uploads', async () => {
    await using own = await FileWorld.of(1)
    const from = (address: string): Record<string, string> => ({
      ...signedIn,
      'x-address': address,
    })
    const type = { 'content-type': 'multipart/form-data; boundary=b' }
    const statusOf = async (address: string): Promise<number> => {
      const body = new FormData()
      body.append('file', new Blob(['x']), 'a')
      const init = { method: 'POST', headers: from(address), body }
      return (await fetch(own.url(1, '/v0/file/u/'), init)).status
    }
    const slow = Array.from({ length: 257 }, () => {
      const headers = { ...from('crowd'), ...type }
      const client = request(own.url(1, '/v0/file/u/'), { method: 'POST', headers, agent: false })
      client.on('error', () => undefined)
      client.write('--b\r\ncontent-disposition: form-data; name="file"; filename="a"\r\n\r\nx')
      return client
    })
    await expect.poll(() => own.unfinished().length, { timeout: 20_000 }).toBe(257)
    expect(await statusOf('crowd')).toBe(503)
    expect(await statusOf('elsewhere')).toBe(200)
    for (const client of slow) client.destroy()
    // To clear them away takes longer than the next test waits for its upload.
    await expect.poll(() => own.unfinished(), { timeout: 20_000 }).toEqual([])
  }, 60_000)

  test('a client that goes away leaves nothing', async () => {
    const headers = { ...signedIn, 'content-type': 'multipart/form-data; boundary=b' }
    const client = request(world.url(1, '/v0/file/u/'), { method: 'POST', headers })
    client.on('error', () => undefined)
    client.write('--b\r\ncontent-disposition: form-data; name="file"; filename="a"\r\n\r\nxxxx')
    await expect.poll(() => world.unfinished().length).toBe(1)
    client.destroy()
    await expect.poll(() => world.unfinished().length).toBe(0)
  })

  test('above the quota nothing more is kept', async () => {
    const small = await FileWorld.of(1, { userQuotaBytes: 1_000 })
    const send = async (size: number): Promise<number> => {
      const body = new FormData()
      body.append('file', new Blob([Buffer.alloc(size)]), 'a')
      const url = small.url(1, '/v0/file/u/')
      return (await fetch(url, { method: 'POST', headers: signedIn, body })).status
    }
    expect([await send(600), await send(401), await send(400), await send(1)]).toEqual([
      200, 422, 200, 422,
    ])
    await small[Symbol.asyncDispose]()
  })

  test('the quota of a user also bounds how many files they have, however small', async () => {
    await using small = await FileWorld.of(1, { userQuotaBytes: 65 * 4_096 })
    const statuses: number[] = []
    while (statuses.length < 66) {
      const body = new FormData()
      body.append('file', new Blob(['x']), 'a')
      const url = small.url(1, '/v0/file/u/')
      statuses.push((await fetch(url, { method: 'POST', headers: signedIn, body })).status)
    }
    expect(statuses.slice(-2)).toEqual([200, 422])
  })

  test('a full disk takes no file, and gives those that it has', async () => {
    const before = await post([file('kept')])
    world.space.isFull = true
    try {
      const refused = await post([file('x')])
      expect(refused).toMatchObject({ status: 507, ctrl: { params: { error: 'disk-full' } } })
      expect(world.nodes.get(1)?.files.problem).toMatch(/^the disk is full/)
      const url = world.url(1, before.ctrl['params'].url as string)
      expect((await fetch(url, { headers: signedIn })).status).toBe(200)
    } finally {
      world.space.isFull = false
    }
  })
})

describe('downloads', () => {
  const bytes = randomBytes(600_000)
  let url: string
  beforeAll(async () => {
    url = (await post([file(bytes)])).ctrl['params'].url as string
  })
  const get = (
    headers: Record<string, string> = {},
    path = url,
    method = 'GET',
  ): Promise<Response> =>
    fetch(world.url(1, path), { method, headers: { ...signedIn, ...headers } })

  test.for<[string, number, number, number]>([
    ['', 200, 0, 600_000],
    ['bytes=0-0', 206, 0, 1],
    ['bytes=100-', 206, 100, 600_000],
    ['bytes=-100', 206, 599_900, 600_000],
    ['bytes=-700000', 206, 0, 600_000],
    ['bytes=0-', 206, 0, 600_000],
    ['bytes=0-599999', 206, 0, 600_000],
    ['bytes=262143-262145', 206, 262_143, 262_146],
    ['bytes=599999-9999999', 206, 599_999, 600_000],
    ['bytes=600000-', 416, 0, 0],
    ['bytes=5-2', 200, 0, 600_000],
    ['bytes=0-4,3-9', 206, 0, 10],
    ['bytes=0-4,600000-', 206, 0, 5],
    ['bytes=0-1,5-9', 200, 0, 600_000],
    [`bytes=${'0-1,'.repeat(70)}0-1`, 200, 0, 600_000],
    ['lines=1-2', 200, 0, 600_000],
    ['nonsense', 200, 0, 600_000],
  ])('range "%s": %i', async ([range, status, from, to]) => {
    const answer = await get(range === '' ? {} : { range })
    expect(answer.status).toBe(status)
    const body = Buffer.from(await answer.arrayBuffer())
    if (status === 416) return expect(answer.headers.get('content-range')).toBe('bytes */600000')
    expect(body.equals(bytes.subarray(from, to))).toBe(true)
    const said = status === 206 ? `bytes ${from}-${to - 1}/600000` : null
    expect(answer.headers.get('content-range')).toBe(said)
  })

  test('who has it already is told so', async () => {
    const head = await get({}, url, 'HEAD')
    expect([head.status, head.headers.get('content-length')]).toEqual([200, '600000'])
    // `fetch` adds headers of its own to conditions.
    const status = (condition: Record<string, string>) =>
      new Promise<number | undefined>((go) => {
        const asked = request(world.url(1, url), { headers: { ...signedIn, ...condition } })
        asked.on('response', (answer) => go(answer.resume().statusCode)).end()
      })
    const etag = head.headers.get('etag')!
    expect(await status({ 'if-none-match': etag })).toBe(304)
    expect(await status({ 'if-none-match': etag, 'cache-control': 'no-cache' })).toBe(304)
    expect(await status({ 'if-none-match': '"other"' })).toBe(200)
    expect(await status({ 'if-modified-since': head.headers.get('last-modified')! })).toBe(304)
    expect((await get({ 'if-range': etag, range: 'bytes=0-1' })).status).toBe(206)
    expect((await get({ 'if-range': '"other"', range: 'bytes=0-1' })).status).toBe(200)
  })

  test.for<[string, string, string, string | null]>([
    ['png', png.toString('latin1'), 'image/png', null],
    ['a png that is called a page', png.toString('latin1'), 'text/html', null],
    ['a page', '<html><script>1</script>', 'text/html', 'attachment'],
    ['a page that is called a png', '<html><script>1</script>', 'image/png', null],
    ['a drawing with a script', '<svg><script>1</script></svg>', 'image/svg+xml', 'attachment'],
    ['a document', '%PDF-1.4', '', 'attachment'],
    ['no type at all', 'x', 'x y z', 'attachment'],
  ])('%s cannot run in the name of the page', async ([, content, type, disposition]) => {
    const made = await post([file(Buffer.from(content, 'latin1'), type)])
    const answer = await get({}, made.ctrl['params'].url as string)
    expect(answer.headers.get('content-disposition')).toBe(disposition)
    expect(answer.headers.get('x-content-type-options')).toBe('nosniff')
    expect(answer.headers.get('content-security-policy')).toMatch(/default-src 'none'.*sandbox/)
    if (disposition === null) expect(answer.headers.get('content-type')).toBe('image/png')
    const saved = await get({}, `${made.ctrl['params'].url as string}?asatt=1`)
    expect(saved.headers.get('content-disposition')).toBe('attachment')
  })

  test.for<[string, Record<string, string>, string, number]>([
    ['an unknown name', signedIn, '/v0/file/s/AAAAAAAAAAAAAAAAAAAAAA', 404],
    ['a name that is a path', signedIn, '/v0/file/s/..%2F..%2Fetc%2Fpasswd', 404],
    ['no name', signedIn, '/v0/file/s/', 404],
    ['nobody', { 'x-tinode-apikey': 'key' }, '', 401],
    ['a token that is void', loggedOut, '', 401],
    ['no key', {}, '', 403],
  ])('%s: %s', async ([, headers, path, status]) => {
    const answer = await fetch(world.url(1, path || url), { headers })
    expect(answer.status).toBe(status)
    expect(await answer.json()).toMatchObject({ ctrl: { code: status } })
  })

  test('no cache of a proxy may keep what needs a login', async () => {
    expect((await get({}, url, 'HEAD')).headers.get('cache-control')).toMatch(/^private,/)
  })

  test('what a public description shows needs no key', async () => {
    await world.fact(parseFileUrl(url)!, { kind: 'file-named', by: 1, shown: true })
    const answer = await fetch(world.url(1, url))
    expect([answer.status, answer.headers.get('cache-control')]).toEqual([
      200,
      'public, max-age=86400',
    ])
    await answer.body?.cancel()
    await world.fact(parseFileUrl(url)!, { kind: 'file-named', by: -1, shown: true })
    expect((await fetch(world.url(1, url))).status).toBe(403)
  })

  test('what was deleted nobody gets, unless something else names it', async () => {
    const { ctrl } = await post([file('private')])
    const at = world.url(1, ctrl['params'].url)
    const named = (by: 1 | -1): Promise<void> =>
      world.fact(parseFileUrl(ctrl['params'].url)!, { kind: 'file-named', by, shown: false })
    const status = async (): Promise<number> => {
      const answer = await fetch(at, { headers: signedIn })
      await answer.body?.cancel()
      return answer.status
    }
    const seen = [await status()]
    for (const by of [1, -1, 1] as const) {
      await named(by)
      seen.push(await status())
    }
    expect(seen).toEqual([200, 200, 404, 200])
  })

  test('without an answer of the cluster both say 503', async () => {
    world.isCutOff = true
    expect((await get()).status).toBe(503)
    expect((await post([file('x')])).status).toBe(503)
    world.isCutOff = false
    await expect.poll(() => world.unfinished()).toEqual([])
  })
})
