import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { afterAll, afterEach, expect, test } from 'vitest'
import { openStorage } from '../../src/backup/storage.ts'
import { BackupUnusable } from '../../src/backup/seal.ts'
import { Bucket, readS3Settings } from '../../src/files/bucket.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { silentLogger } from '../../src/ports.ts'
import {
  closeServers,
  emptyOf,
  listening,
  says,
  serverOf,
  storeOf,
  takes,
} from './bucket-server.ts'
import type { Answer } from './bucket-server.ts'
import { FileWorld } from './file-world.ts'

/** Answers of S3 servers that have a bad day. What they do on a good one: s3.test.ts. */
const folder = mkdtempSync(join(tmpdir(), 'flotilla-bucket-'))
afterEach(closeServers)
afterAll(() => rmSync(folder, { recursive: true }))

async function bucketWith(answerMs: number, answers: readonly Answer[]): Promise<Bucket> {
  const settings = { endpoint: await serverOf(...answers), accessKeyId: 'a', secretAccessKey: 'b' }
  return new Bucket(settings, { answerMs, byteMs: 0, pausesMs: [1, 1] })
}

const bucketOf = (...answers: Answer[]): Promise<Bucket> => bucketWith(10_000, answers)
/** Only for tests of the deadline: on a busy machine a sound answer may take longer. */
const impatientBucketOf = (...answers: Answer[]): Promise<Bucket> => bucketWith(300, answers)

const begins: Answer = (_, response) =>
  response.end(
    '<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>',
  )

async function* parts(): AsyncGenerator<Buffer> {
  yield Buffer.from('part')
}

test.for([
  [404, 'NoSuchBucket', 'Make the bucket'],
  [403, 'SignatureDoesNotMatch', 'Correct accessKeyId and secretAccessKey'],
  [403, 'AccessDenied', 'let this key read, write, list and delete there'],
  [400, 'AuthorizationHeaderMalformed', 'Correct region'],
  [403, 'RequestTimeTooSkewed', 'Correct the clock'],
] as const)('%i %s: whatever is asked, the error names the cure', async ([status, code, cure]) => {
  const bucket = await bucketOf(says(status, code))
  await expect(bucket.put('a', Buffer.from('x'), 'text/plain')).rejects.toThrow(cure)
  await expect(bucket.putParts('a', parts(), 'text/plain')).rejects.toThrow(cure)
  await expect(bucket.readWhole('a')).rejects.toThrow(cure)
  await expect(bucket.read('a', 0, 1).next()).rejects.toThrow(cure)
  await expect(bucket.list('1/')).rejects.toThrow(cure)
  await expect(bucket.remove('a')).rejects.toThrow(cure)
})

test('parts that could not be put together are no file, though the status is 200', async () => {
  const bucket = await bucketOf(begins, takes, says(200, 'InternalError'), takes)
  await expect(bucket.putParts('a', parts(), 'text/plain')).rejects.toThrow('InternalError')
})

test('a request that is refused for the moment is sent again', async () => {
  const bucket = await bucketOf(says(503, 'SlowDown'), (request) => request.socket.destroy(), takes)
  await bucket.put('a', Buffer.from('x'), 'text/plain')
})

test('a server that falls silent is given up, before it answers and in the middle', async () => {
  const silent = await impatientBucketOf(() => undefined)
  await expect(silent.read('a', 0, 9).next()).rejects.toThrow('Is the S3 server up')
  await expect(silent.put('a', Buffer.from('x'), 'text/plain')).rejects.toThrow('silent')
  const half = await impatientBucketOf((_, response) => {
    response.writeHead(206, { 'content-length': 9 }).write('half')
  })
  const content = half.read('a', 0, 9)
  expect(Buffer.from((await content.next()).value!).toString()).toBe('half')
  await expect(content.next()).rejects.toThrow('silent')
})

test.for([200, 403, 503])('an answer %i that stalls in its body is given up', async (status) => {
  const bucket = await impatientBucketOf((_, response) => {
    response.writeHead(status, { 'content-length': 9 }).write('<')
  })
  const asked: Promise<unknown>[] = [bucket.list('1/'), bucket.putParts('a', parts(), 'text/plain')]
  if (status !== 200) asked.push(bucket.put('a', Buffer.from('x'), 'text/plain'))
  await Promise.all(asked.map((one) => expect(one).rejects.toThrow('silent')))
})

/** Sends `piece` every 10 ms, and then `end`. */
const drips =
  (status: number, piece: string, times = Infinity, end = ''): Answer =>
  (_, response) => {
    let sent = 0
    response.writeHead(status)
    const timer = setInterval(
      () => (sent++ < times ? response.write(piece) : response.end(end)),
      10,
    )
    response.on('close', () => clearInterval(timer))
  }

test.for([200, 403])('an answer %i that drips is given up', { timeout: 9_000 }, async (status) => {
  const bucket = await impatientBucketOf(drips(status, ' '))
  const asked = [bucket.list('1/'), bucket.readWhole('a'), buffer(bucket.read('a', 0, 9_999))]
  await Promise.all(asked.map((one) => expect(one).rejects.toThrow('silent')))
})

test('an object that keeps coming may take long, and so may putting parts together', async () => {
  const steady = await impatientBucketOf(drips(200, 'x'.repeat(20_000), 60))
  expect(await steady.readWhole('a')).toHaveLength(1_200_000)
  const done = '<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>'
  const busy = await impatientBucketOf(begins, takes, drips(200, ' ', 60, done))
  await busy.putParts('a', parts(), 'text/plain')
})

test('only a file or a part of a backup may be a long answer', async () => {
  const long = Buffer.alloc(17 * 1024 * 1024)
  const refusing = await bucketOf((_, response) => response.writeHead(403).end(long))
  await expect(refusing.readWhole('a')).rejects.toThrow('too long')
  const endpoint = await serverOf((_, response) => response.end(long))
  const settings = { endpoint, accessKeyId: 'a', secretAccessKey: 'b' }
  await expect(new Bucket(settings).list('1/')).rejects.toThrow('too long')
  await expect(storeOf(settings).tend(1, new Map(), true, [])).rejects.toThrow('too long')
  expect((await new Bucket(settings).readWhole('a'))?.length).toBe(long.length)
})

test.for([302, 303, 307])('a page to which %i leads is not the bucket', async (status) => {
  const location = await serverOf((_, response) => response.end('Please log in'))
  const bucket = await bucketOf((_, response) => response.writeHead(status, { location }).end())
  await expect(bucket.put('a', Buffer.from('x'), 'text/plain')).rejects.toThrow('endpoint')
  await expect(bucket.readWhole('a')).rejects.toThrow('endpoint')
})

test('a reader may pause for longer than the server may', async () => {
  const size = 8_000_000
  const bucket = await impatientBucketOf((_, response) => response.end(Buffer.alloc(size)))
  const content = bucket.read('a', 0, size)
  const first = await content.next()
  await expect((await impatientBucketOf(() => undefined)).remove('a')).rejects.toThrow('silent')
  expect(first.value!.length + (await buffer(content)).length).toBe(size)
})

test('a crowd of uploads goes to the bucket a few at a time, so that all fit into memory', async () => {
  let open = 0
  let most = 0
  const endpoint = await serverOf(says(404, 'NoSuchKey'), takes, (_, response) => {
    most = Math.max(most, ++open)
    setTimeout(() => {
      open--
      response.end()
    }, 400)
  })
  const settings = { endpoint, accessKeyId: 'a', secretAccessKey: 'b' }
  await using world = await FileWorld.of(1, {}, settings)
  const headers = { 'x-tinode-apikey': 'key', 'x-tinode-auth': 'Token x' }
  const answers = Array.from({ length: 60 }, () => {
    const body = new FormData()
    body.append('file', new Blob(['a']), 'a')
    return fetch(world.url(1, '/v0/file/u/'), { method: 'POST', headers, body })
  })
  expect(new Set((await Promise.all(answers)).map(({ status }) => status))).toEqual(new Set([200]))
  expect(most).toBeGreaterThan(4)
  expect(most).toBeLessThanOrEqual(16)
})

test('what keeps files from being stored is known until it is over', async () => {
  let owner = ''
  const endpoint = await serverOf(
    says(404, 'NoSuchBucket'),
    emptyOf(() => owner),
  )
  const store = storeOf({ endpoint, accessKeyId: 'a', secretAccessKey: 'b' })
  const tend = () => store.tend(1, new Map(), true, [])
  expect(store.problem).toBe('')
  await expect(tend()).rejects.toThrow('Make the bucket')
  expect(store.problem).toContain('Make the bucket')
  owner = 'them'
  await expect(tend()).rejects.toThrow('another cluster')
  expect(store.problem).toContain('another cluster')
  owner = 'us'
  await tend()
  expect(store.problem).toBe('')
})

test.each([
  ['a new bucket', []],
  ['one that 0.2.0 has taken', [['/files/flotilla-cluster', 'us']]],
] as const)(
  'a cluster that is founded anew with the same id leaves %s alone',
  async (_, before) => {
    const objects = new Map<string, string>(before)
    const server = createServer((request, response) => {
      const { pathname, search } = new URL(request.url!, 'http://a')
      void text(request).then((body) => {
        if (request.method === 'PUT') objects.set(pathname, body)
        if (request.method === 'PUT' || search !== '') return emptyOf(() => '')(request, response)
        const object = objects.get(pathname)
        return object === undefined
          ? says(404, 'NoSuchKey')(request, response)
          : response.end(object)
      })
    })
    const settings = { endpoint: await listening(server), accessKeyId: 'a', secretAccessKey: 'b' }
    const tend = (disks: string[]) => storeOf(settings, disks).tend(1, new Map(), true, [])
    await expect(tend([])).rejects.toThrow('not begun')
    await tend(['second'])
    await tend(['first', 'second'])
    await expect(tend(['new'])).rejects.toThrow('another cluster')
    objects.delete('/files/flotilla-cluster')
    await tend(['new'])
    await expect(tend(['first', 'second'])).rejects.toThrow('another cluster')
  },
)

test.for([
  ['came and went between two looks at the bucket is removed there', null, true],
  ['is still coming stays in the bucket', 'coming', false],
  ['has no owner to ask about stays in the bucket', undefined, false],
] as const)('a file that %s', async ([, found, isRemoved]) => {
  const asked: string[] = []
  const settings = {
    endpoint: await serverOf((request, response) => {
      asked.push(`${request.method} ${new URL(request.url!, 'http://a').pathname}`)
      emptyOf(() => 'us')(request, response)
    }),
    accessKeyId: 'a',
    secretAccessKey: 'b',
  }
  const store = storeOf(settings, ['us'], silentLogger, async () => found)
  await store.tend(1, new Map(), true, [])
  await store.tend(1, new Map(), true, [fileIdFromBytes(Buffer.alloc(16))])
  expect(asked.includes('DELETE /files/1/AAAAAAAAAAAAAAAAAAAAAA')).toBe(isRemoved)
})

const file = fileIdFromBytes(Buffer.alloc(16))
const key = '1/AAAAAAAAAAAAAAAAAAAAAA'
const facts = { size: 2, type: '', hash: createHash('sha256').update('ab').digest('hex'), at: 1 }

test('an object that cannot be removed keeps no other, hides no loss, and costs no further list', async () => {
  const [locked, other] = ['1/AQEBAQEBAQEBAQEBAQEBAQ', '1/AgICAgICAgICAgICAgICAg']
  const objects = new Set([locked, other])
  let isLocked = true
  let lists = 0
  const endpoint = await serverOf((request, response) => {
    const asked = new URL(request.url!, 'http://a').pathname.slice('/files/'.length)
    if (asked === key) return says(404, 'NoSuchKey')(request, response)
    if (asked === locked && isLocked) return says(403, 'AccessDenied')(request, response)
    if (request.method === 'DELETE') objects.delete(asked)
    if (!request.url!.includes('list-type')) return response.end('us')
    lists++
    const found = [...objects].map((it) => `<Contents><Key>${it}</Key></Contents>`)
    response.end(`<ListBucketResult>${found.join('')}</ListBucketResult>`)
  })
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: object, line: string) => void warnings.push(line) }
  const store = storeOf({ endpoint, accessKeyId: 'a', secretAccessKey: 'b' }, ['us'], logger)
  const tend = () => store.tend(1, new Map([[file, facts]]), true, [])
  for (let round = 0; round < 3; round++) await expect(tend()).rejects.toThrow('AccessDenied')
  expect({ objects, lists, warnings }).toEqual({
    objects: new Set([locked]),
    lists: 1,
    warnings: [expect.stringContaining('lacks files: 1')],
  })
  isLocked = false
  await tend()
  expect(objects.size).toBe(0)
})

test.for(['xy', 'a', 'abc'])(
  'an object that has become %s is not read to its end',
  async (wrong) => {
    let content = 'ab'
    const endpoint = await serverOf((_, response) => response.end(content))
    const store = storeOf({ endpoint, accessKeyId: 'a', secretAccessKey: 'b' })
    const read = () => buffer(store.read(file, facts, 0, 2))
    expect(String(await read())).toBe('ab')
    content = wrong
    await expect(read()).rejects.toThrow(`${key} is not what was uploaded`)
  },
)

test('a bucket that lacks a file is a problem, which names it, until the object is back', async () => {
  let isThere = false
  const endpoint = await serverOf((request, response) => {
    if (!isThere && request.url!.includes(key)) return says(404, 'NoSuchKey')(request, response)
    if (!isThere || !request.url!.includes('list-type'))
      return emptyOf(() => 'us')(request, response)
    response.end(`<ListBucketResult><Contents><Key>${key}</Key></Contents></ListBucketResult>`)
  })
  const store = storeOf({ endpoint, accessKeyId: 'a', secretAccessKey: 'b' })
  const tend = () => store.tend(1, new Map([[file, facts]]), true, [])
  for (let round = 0; round < 2; round++) {
    await tend()
    expect(store.problem).toMatch(new RegExp(`${file}.*copy all objects`))
  }
  await expect(store.read(file, facts, 0, 2).next()).rejects.toThrow(key)
  expect(store.problem).toContain(`${key}: NoSuchKey. If file-s3 named`)
  isThere = true
  await tend()
  expect(store.problem).toBe('')
})

test.for([
  ['is not found', says(404, 'NoSuchKey')],
  ['is refused', says(403, 'AccessDenied')],
  ['is empty', takes],
] as const)('a folder in a bucket is listed, though as an object it %s', async ([, asObject]) => {
  const endpoint = await serverOf((request, response) => {
    const { pathname, searchParams } = new URL(request.url!, 'http://a')
    if (pathname !== '/files/') return asObject(request, response)
    const found = `<Contents><Key>${searchParams.get('prefix')}a</Key></Contents>`
    expect(found).toContain('>my chat/new/1/a<')
    response.end(`<ListBucketResult>${found}</ListBucketResult>`)
  })
  const settings = { endpoint: `${endpoint}/my chat/new`, accessKeyId: 'a', secretAccessKey: 'b' }
  expect(await new Bucket(settings).list('1/')).toEqual(['1/a'])
})

test('a list goes on from page to page, and fails if it comes to one again', async () => {
  const page = (key: string, next?: string): Answer => {
    const more = `<IsTruncated>true</IsTruncated><NextContinuationToken>${next}</NextContinuationToken>`
    const found = `<Contents><Key>${key}</Key></Contents>${next === undefined ? '' : more}`
    return (_, response) => response.end(`<ListBucketResult>${found}</ListBucketResult>`)
  }
  const [first, second, last] = [page('1/a', 'a'), page('1/b', 'b'), page('1/c')]
  const sound = await bucketOf(first, says(503, 'SlowDown'), second, last)
  expect(await sound.list('1/')).toEqual(['1/a', '1/b', '1/c'])
  const repeating = await bucketOf(first, first, last)
  await expect(repeating.list('1/')).rejects.toThrow('must know ListObjectsV2')
})

test.for(['', '<NextContinuationToken/>', '<NextContinuationToken></NextContinuationToken>'])(
  'a list fails if it says that there is more, but not where: %j',
  async (next) => {
    const page = `<IsTruncated>true</IsTruncated>${next}<Contents><Key>1/a</Key></Contents>`
    const bucket = await bucketOf((_, to) => to.end(`<ListBucketResult>${page}</ListBucketResult>`))
    await expect(bucket.list('1/')).rejects.toThrow('must know ListObjectsV2')
  },
)

test('the list of all buckets is not taken for an empty one', async () => {
  const bucket = await bucketOf(says(404, 'NoSuchBucket'), (_, response) =>
    response.end('<ListAllMyBucketsResult><Buckets></Buckets></ListAllMyBucketsResult>'),
  )
  await expect(bucket.list('1/')).rejects.toThrow('Make the bucket')
})

test('a bucket that cannot be listed stays a problem when a file is read', async () => {
  const endpoint = await serverOf((request, response) => {
    if (request.url!.includes('list-type')) return says(403, 'AccessDenied')(request, response)
    response.end(request.url!.includes(key) ? 'ab' : 'us')
  })
  const store = storeOf({ endpoint, accessKeyId: 'a', secretAccessKey: 'b' })
  await expect(store.tend(1, new Map(), true, [])).rejects.toThrow('AccessDenied')
  await buffer(store.read(file, facts, 0, 2))
  expect(store.problem).toContain('AccessDenied')
  await store.tend(1, new Map(), false, [])
  expect(store.problem).toBe('')
})

test('a place for backups says the same', async () => {
  const path = join(folder, 's3.json')
  const endpoint = await serverOf(says(404, 'NoSuchBucket'))
  writeFileSync(path, JSON.stringify({ endpoint, accessKeyId: 'a', secretAccessKey: 'b' }))
  const storage = openStorage(`s3:${path}`)
  await expect(storage.list('backups')).rejects.toThrow(BackupUnusable)
  await expect(storage.read('backups/a')).rejects.toThrow('Make the bucket')
})

test.for([
  ['https://s3.example.org/bucket', true],
  ['https://bucket.s3.example.org', true],
  ['http://127.0.0.1:9000/bucket', true],
  ['127.0.0.1:9000/bucket', false],
  ['s3.example.org/bucket', false],
  ['http://127.0.0.1:9000', false],
  ['http://localhost:9000/', false],
] as const)('an endpoint must name the bucket: %s is taken: %s', ([endpoint, isTaken]) => {
  const path = join(folder, 's3.json')
  writeFileSync(path, JSON.stringify({ endpoint, accessKeyId: 'a', secretAccessKey: 'b' }))
  if (isTaken) expect(readS3Settings(path).endpoint).toBe(endpoint)
  else expect(() => readS3Settings(path)).toThrow('must be a URL with the bucket')
})

test('keys in an endpoint get into no message', () => {
  const path = join(folder, 's3.json')
  const read = (endpoint: string): string => {
    writeFileSync(path, JSON.stringify({ endpoint, accessKeyId: 'a', secretAccessKey: 'b' }))
    return readS3Settings(path).endpoint
  }
  expect(read('https://id:key@s3.example.org/bucket/a@b')).toBe('https://s3.example.org/bucket/a@b')
  expect(() => read('https://id:k/e@y@s3.test/b')).toThrow('is https://[redacted]@s3.test/b,')
  expect(() => read('id:key@s3.example.org/b')).toThrow('is [redacted]@s3.example.org/b,')
})
