import { unescape } from 'node:querystring'
import { S3mini } from 's3mini'
import type { S3Config } from 's3mini'

/** An endpoint, as a bucket and a folder in it. `folder`: empty, or with `/` at its end. */
export interface Root {
  readonly endpoint: string
  readonly folder: string
}

/** The longest first. A URL does not tell which is right: the bucket may be in the name of the host, or behind a path of the server. */
export function rootsOf(endpoint: string): Root[] {
  const names = namesIn(endpoint)
  return Array.from({ length: names.length + 1 }, (_, depth) => {
    const end = names.length - depth
    const folder = names.slice(end).map((name) => `${name}/`)
    return { endpoint: urlOf(endpoint, names.slice(0, end)), folder: folder.join('') }
  })
}

function namesIn(endpoint: string): string[] {
  const names = new URL(endpoint).pathname.split('/').filter((name) => name !== '')
  return names.map((name) => unescape(name))
}

/** The library signs the path as it is written, and servers check that against its escaped form. */
function urlOf(endpoint: string, names: readonly string[]): string {
  return [new URL(endpoint).origin, ...names.map(encodeURIComponent).map(fullyEscaped)].join('/')
}

/** S3 escapes five characters that `encodeURIComponent` leaves. */
function fullyEscaped(text: string): string {
  return text.replaceAll(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`)
}

export function clientOf(settings: S3Config, its: typeof fetch): S3mini {
  const asAmazon: typeof fetch = async (url, init) => {
    const answer = await its(url, init)
    return (url as string).endsWith('?uploads=') ? withUsualName(answer) : answer
  }
  const endpoint = urlOf(settings.endpoint, namesIn(settings.endpoint))
  const client = new S3mini({ region: 'us-east-1', ...settings, endpoint, fetch: asAmazon })
  escapeQueries(client)
  return client
}

/**
 * The library does not escape a query fully (findings/s3mini-folder-with-brackets.sh).
 * It has no option for that, so this wraps the private method whose result it both signs and sends.
 */
function escapeQueries(client: S3mini): void {
  const queryOf = client['_buildCanonicalQueryString'] as (query: object) => string
  client['_buildCanonicalQueryString'] = (query: object) =>
    fullyEscaped(queryOf.call(client, query))
}

/** rclone has a name of its own for the answer that begins an upload in parts (findings/s3mini-rclone-large-files.sh). */
async function withUsualName(answer: Response): Promise<Response> {
  if (answer.status !== 200) return answer
  return new Response(
    (await answer.text()).replaceAll(/<\/?InitiateMultipartUpload\b/g, '$&Result'),
  )
}
