import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { Bucket, readS3Settings } from '../../src/files/bucket.ts'
import { untrustedCertificate } from '../config/untrusted-certificate.ts'

/** What was seen of MinIO, Garage, SeaweedFS, Ceph and rclone, and of proxies before them. Versions: docs/operating/files.md. */
const keys = { accessKeyId: 'a', secretAccessKey: 'b' }
const patience = { answerMs: 5_000, byteMs: 0, pausesMs: [] }

async function originOf(answer: RequestListener): Promise<string> {
  const server = createServer((request, response) => {
    request.resume().on('end', () => answer(request, response))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('rclone takes a file in parts, though it names its first answer otherwise', async () => {
  const asked: string[] = []
  const origin = await originOf(({ method, url }, response) => {
    asked.push(`${method} ${url}`)
    const begun = '<InitiateMultipartUpload><UploadId>7</UploadId></InitiateMultipartUpload>'
    response.setHeader('etag', '"e"').end(url!.endsWith('uploads=') ? begun : '<ETag>e</ETag>')
  })
  const bucket = new Bucket({ endpoint: `${origin}/files`, ...keys })
  await bucket.putParts('a', Readable.from([Buffer.from('part')]), 'text/plain')
  expect(asked.at(-1)).toBe('POST /files/a?uploadId=7')
})

test.for([
  ['/tenant:files', '/tenant%3Afiles/a'],
  ['/files/env=prod/', '/files/env%3Dprod/a'],
  ['/files/a(1)/b%281%29', '/files/a%281%29/b%281%29/a'],
  ['/files/c++', '/files/c%2B%2B/a'],
  ['/files/my chat/c%2B%2B', '/files/my%20chat/c%2B%2B/a'],
])('the path %s is sent, and so signed, in the form that servers check', async ([path, sent]) => {
  const origin = await originOf(({ url }, response) => response.end(url))
  const bucket = new Bucket({ endpoint: origin + path, ...keys })
  expect(String(await bucket.readWhole('a'))).toBe(sent)
})

test.for([
  ["ann's!", 'ann%27s%21'],
  ['chat (old)', 'chat%20%28old%29'],
  ['a%2Ab', 'a%2Ab'],
])('the folder %s is taken, and listed in the form that servers check', async ([name, sent]) => {
  const origin = await originOf(({ url }, response) => {
    if (!url!.endsWith(`prefix=${sent}%2F1%2F`)) response.statusCode = 403
    const key = `${decodeURIComponent(sent!).replace("'", '&#39;')}/1/a` // as MinIO writes it
    response.end(`<ListBucketResult><Contents><Key>${key}</Key></Contents></ListBucketResult>`)
  })
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-bucket-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 's3.json')
  writeFileSync(path, JSON.stringify({ endpoint: `${origin}/b/${name}`, ...keys }))
  expect(await new Bucket(readS3Settings(path)).list('1/')).toEqual(['1/a'])
})

const error = (code: string, message = ''): string =>
  `<Error><Code>${code}</Code><Message>${message}</Message></Error>`

test.for([
  [403, error('AccessDenied', 'Forbidden: Bucket size quota is reached'), 'raise its quota'],
  [403, error('QuotaExceeded'), 'raise its quota'],
  [403, error('AccessDenied', 'Forbidden: Invalid signature'), 'pass on the header Host'],
  [403, error('SignatureDoesNotMatch'), 'pass on the header Host'],
  [400, error('InvalidBucketName'), 'Correct endpoint'],
  [404, '404 page not found', 'Correct endpoint'],
  [413, 'Request Entity Too Large', 'limits the size of requests'],
] as const)('%i %s: %s', async ([status, body, cure]) => {
  const origin = await originOf((_, response) => response.writeHead(status).end(body))
  const bucket = new Bucket({ endpoint: `${origin}/files`, ...keys }, patience)
  await expect(bucket.put('a', Buffer.from('x'), 'text/plain')).rejects.toThrow(cure)
})

test('what is wrong with TLS is named with its cure', async () => {
  const plain = await originOf((_, response) => response.end())
  await using secure = createSecureServer(await untrustedCertificate())
  await new Promise<void>((resolve) => secure.listen(0, '127.0.0.1', resolve))
  const listAt = (origin: string) =>
    new Bucket({ endpoint: `${origin}/files`, ...keys }, patience).list('1/')
  await expect(listAt(plain.replace('http', 'https'))).rejects.toThrow('does not begin with TLS')
  const { port } = secure.address() as AddressInfo
  await expect(listAt(`https://127.0.0.1:${port}`)).rejects.toThrow('NODE_EXTRA_CA_CERTS')
})

test.for([
  [-400, 'CERT_HAS_EXPIRED'],
  [10, 'CERT_NOT_YET_VALID'],
] as const)('a certificate of %i days from now is named with its cure', async ([days, code]) => {
  await using secure = createSecureServer(
    await untrustedCertificate(Date.now() + days * 86_400_000),
  )
  await new Promise<void>((resolve) => secure.listen(0, '127.0.0.1', resolve))
  const endpoint = `https://127.0.0.1:${(secure.address() as AddressInfo).port}/files`
  await expect(new Bucket({ endpoint, ...keys }, patience).list('1/')).rejects.toThrow(
    new RegExp(`${code}.*clock.*renew`),
  )
})

test('a list fails if its server breaks off, though a proxy ends the answer in good order', async () => {
  const half =
    '<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>1/a</Key></Contents>'
  const origin = await originOf((_, response) => response.end(half))
  const bucket = new Bucket({ endpoint: `${origin}/files`, ...keys })
  await expect(bucket.list('1/')).rejects.toThrow('ends early')
})

test('an object that is not there counts as removed, but not a bucket that is not', async () => {
  const origin = await originOf(({ url }, response) =>
    response.writeHead(404).end(error(url!.startsWith('/files/') ? 'NoSuchKey' : 'NoSuchBucket')),
  )
  const removeIn = (name: string) =>
    new Bucket({ endpoint: `${origin}/${name}`, ...keys }, patience).remove('1/a')
  await removeIn('files')
  await expect(removeIn('other')).rejects.toThrow('Make the bucket')
})
