import { work } from '../edge/work-debts.ts'
import type { MessageBounds } from '../wire/oversize-filter.ts'
import { codecs } from '../wire/client-codec.ts'
import type { RequestIdentity } from '../wire/request-id.ts'
import { joinSmallParts } from '../wire/small-parts.ts'
import type { HttpCall } from './http-route.ts'

/** What a client sent as the body of a request. */
export type MessageBody =
  | { readonly kind: 'message'; readonly bytes: Buffer }
  | { readonly kind: 'too-large'; readonly request: RequestIdentity }
  | { readonly kind: 'endless' }

/**
 * Reads one message. One above the bound is not kept: only its id is read, as from a WebSocket. `holds`: is told how many
 * bytes are kept.
 */
export async function readMessageBody(
  { request, pays }: Pick<HttpCall, 'request' | 'pays'>,
  { maxBytes, maxSkippedBytes }: MessageBounds,
  holds: (bytes: number) => void,
): Promise<MessageBody> {
  let parts: Buffer[] = []
  let length = 0
  let id: ReturnType<typeof codecs.json.requestId> | null = null
  // A destroyed request would stall its connection: nobody could read and drop the rest.
  const arriving: AsyncIterable<Buffer> = request.iterator({ destroyOnReturn: false })
  for await (const part of arriving) {
    length += part.length
    if (length > maxSkippedBytes) return { kind: 'endless' }
    if (length > maxBytes && id === null) {
      id = codecs.json.requestId()
      for (const earlier of parts) id.take(earlier)
      parts = []
    }
    if (id === null) parts.push(part)
    else id.take(part)
    joinSmallParts(parts)
    holds(id === null ? length : 0)
    if (id !== null) await pays(part.length * work.byteIn) // no session will
  }
  return id === null
    ? { kind: 'message', bytes: Buffer.concat(parts) }
    : { kind: 'too-large', request: id.found }
}
