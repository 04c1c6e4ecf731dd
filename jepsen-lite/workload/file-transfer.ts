import { createHash } from 'node:crypto'
import type { ClientAddress } from '../client/connection.ts'
import { askByHttp } from '../client/http.ts'
import type { HttpAnswer } from '../client/http.ts'
import type { Prng } from '../prng.ts'
import type { Answer } from './lane.ts'

/** Who asks which node. */
export interface Transfer {
  readonly address: ClientAddress
  /** Missing: somebody without a login. */
  readonly token?: string
  readonly callDeadlineMs: number
}

/** A transfer may take longer than a call. */
const deadlineTimes = 3

/** Another one each time: what is found later can only be this one. */
export function drawContent(prng: Prng, size: number): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(size)
  for (let at = 0; at < bytes.length; at += 1_000) bytes[at] = prng.below(256)
  return bytes
}

export function sizeAndHash(bytes: Uint8Array): { readonly size: number; readonly hash: string } {
  return { size: bytes.length, hash: createHash('sha256').update(bytes).digest('hex').slice(0, 16) }
}

/** Never rejects. `url` is there if the outcome is ok. */
export async function uploadFile(
  transfer: Transfer,
  bytes: Uint8Array<ArrayBuffer>,
): Promise<Answer & { readonly url?: string }> {
  const form = new FormData()
  form.append('file', new Blob([bytes]), 'x')
  try {
    const { status, body } = await ask(transfer, '/v0/file/u/', form)
    const { ctrl } = JSON.parse(body.toString()) as { ctrl: { params?: { url?: string } } }
    const url = ctrl.params?.url
    if (status !== 200 || url === undefined) return refused(status)
    return { outcome: 'ok', told: { ...sizeAndHash(bytes), url }, url }
  } catch (error) {
    return { outcome: 'info', error: String(error) }
  }
}

/** Never rejects. It is an answer, too, that there is no such file, or none for somebody without a login. */
export async function fetchFile(transfer: Transfer, url: string): Promise<Answer> {
  try {
    const { status, body } = await ask(transfer, url)
    if (status === 404 || (status === 401 && transfer.token === undefined))
      return { outcome: 'ok', told: { url, absent: true } }
    if (status !== 200) return refused(status)
    return { outcome: 'ok', told: { url, ...sizeAndHash(body) } }
  } catch (error) {
    // A fetch changes nothing, so one that broke off certainly did nothing.
    return { outcome: 'fail', error: String(error) }
  }
}

function ask(transfer: Transfer, path: string, form?: FormData): Promise<HttpAnswer> {
  const { address, token, callDeadlineMs } = transfer
  const login = token === undefined ? {} : { 'X-Tinode-Auth': `Token ${token}` }
  return askByHttp(address, {
    path,
    headers: { 'X-Tinode-APIKey': address.apiKey, ...login },
    ...(form && { form }),
    deadlineMs: callDeadlineMs * deadlineTimes,
  })
}

/** 504 and 500: nobody knows. All else was certainly not done. */
function refused(status: number): Answer {
  const isUnknown = status === 504 || status === 500
  return { outcome: isUnknown ? 'info' : 'fail', error: `HTTP ${status}` }
}
