import type { Device } from '../chat/devices.ts'
import type { UserId } from '../ids/user-id.ts'
import type { HttpAnswer } from '../hooks/http-sender.ts'
import type { Notice } from './notice.ts'

/** `gone`: there is no such device any more, so it gets nothing again. */
export type Sent =
  | { readonly kind: 'sent' }
  | { readonly kind: 'gone' }
  | { readonly kind: 'failed'; readonly why: string; readonly retryAfterMs: number | null }
  /** It will never be taken, and the device is not to blame. */
  | { readonly kind: 'refused'; readonly why: string }

/** Attempts at the same time at servers that users name. Others wait, and their time does not run. */
export const anyServerAttempts = { inAll: 256, forOne: 16 } as const

/** A way by which notices reach devices. */
export interface PushWay {
  readonly name: string
  /** True: users name the servers, so any of these may be slow or fail on purpose. */
  readonly isAnyServer?: boolean
  takes(device: Device): boolean
  /** Devices with the same text depend on the same server, which is given a rest when it fails. */
  serverOf(device: Device): string
  /** Makes one attempt. Rejects if no answer came. */
  send(uid: UserId, device: Device, notice: Notice): Promise<Sent>
  close(): void
}

/** What the status of a push service means (RFC 8030; FCM and our webhook are alike). `isFinal`: no other try can help. */
export function sentOf(answer: HttpAnswer, isFinal = isFinalAtService): Sent {
  const { status, retryAfterMs } = answer
  if (status >= 200 && status < 300) return { kind: 'sent' }
  if (status === 404 || status === 410) return { kind: 'gone' }
  if (isFinal(status)) return { kind: 'refused', why: whyRefused(answer) }
  return { kind: 'failed', why: `it answered ${status}`, retryAfterMs }
}

function isFinalAtService(status: number): boolean {
  return status < 500 && status !== 408 && status !== 429
}

/** For operators, with what the push service says about it. */
export function whyRefused({ status, body }: HttpAnswer): string {
  return body === '' ? `it answered ${status}` : `it answered ${status}: ${body.slice(0, 200)}`
}
