import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { Bucket, readS3Settings } from '../../src/files/bucket.ts'

/** What was seen of MinIO, Garage, SeaweedFS, Ceph and rclone, and of proxies before them. Versions: docs/operating/files.md. */
const keys = { accessKeyId: 'a', secretAccessKey: 'b' }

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
  ['/files/c++', '/files/c%2B%2B/a'],
  ['/files/my chat/c%2B%2B', '/files/my%20chat/c%2B%2B/a'],
])('the path %s is sent, and so signed, in the form that servers check', async ([path, sent]) => {
  const origin = await originOf(({ url }, response) => response.end(url))
  const bucket = new Bucket({ endpoint: origin + path, ...keys })
  expect(String(await bucket.readWhole('a'))).toBe(sent)
})

test.for(["ann's", 'chat (old)', 'a%2Ab'])('the folder %s could never be listed', (name) => {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-bucket-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 's3.json')
  writeFileSync(path, JSON.stringify({ endpoint: `https://s3.example.org/b/${name}`, ...keys }))
  expect(() => readS3Settings(path)).toThrow('Name a folder without')
})
