import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { Bucket } from '../../src/files/bucket.ts'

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
