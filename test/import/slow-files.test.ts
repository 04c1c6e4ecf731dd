import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { ApiBody } from '../../src/import/api-calls.ts'
import { ImportedFiles } from '../../src/import/imported-files.ts'
import { RichTextWriter } from '../../src/import/rich-text.ts'

const minuteMs = 60_000

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date'] }))
afterEach(() => void vi.useRealTimers())

interface Setting {
  /** How long each upload takes. Further ones take no time. */
  readonly minutes: readonly number[]
  readonly graceMinutes?: number
  /** The clock of the cluster, against that of the command. */
  readonly aheadMinutes?: number
  readonly skipFailingFiles?: boolean
}

/** Brings the files a and b of one message. `kept`: those of its attachments that the cluster must still have. */
async function bring({ minutes, graceMinutes = 60, aheadMinutes = 0, ...options }: Setting) {
  const now = (): number => Date.now() + aheadMinutes * minuteMs
  const uploads: { content: string; expires: number }[] = []
  const call = async (_method: string, _path: string, body?: ApiBody): Promise<any> => {
    vi.advanceTimersByTime((minutes[uploads.length] ?? 0) * minuteMs)
    const expires = now() + graceMinutes * minuteMs
    const count = uploads.push({ content: await text(await body!.file!.open()), expires })
    return { url: String(count - 1), expires: new Date(expires).toISOString() }
  }
  const leftOut: string[] = []
  const files = new ImportedFiles({
    calls: { call },
    options: { withFiles: true, ...options },
    leaveOut: (why) => leftOut.push(why),
  })
  const old = ['a', 'b'].map((name) => {
    return { name, type: 'text/plain', open: async () => Readable.from([name]) }
  })
  const to = new RichTextWriter()
  const named = (await files.bring(old, 'usr1', to)).map((url) => uploads[Number(url)]!)
  const kept = named.map(({ content, expires }) => (expires > now() ? content : 'removed'))
  return { kept, sent: uploads.map(({ content }) => content).join(''), said: to.plain, leftOut }
}

test.each<[Setting, string]>([
  [{ minutes: [90, 50] }, 'ab'],
  [{ minutes: [0, 90] }, 'aba'],
  [{ minutes: [0, 58] }, 'aba'], // the message may take minutes, too
  [{ minutes: [0, 90, 58] }, 'abab'],
  [{ minutes: [0, 0.1], graceMinutes: 1 }, 'ab'],
  [{ minutes: [0, 2], graceMinutes: 1 }, 'aba'],
  [{ minutes: [0, 0.1], aheadMinutes: -120 }, 'ab'],
])('a file is sent again if it has waited too long for the next: %j', async (setting, sent) => {
  expect(await bring(setting)).toEqual({ kept: ['a', 'b'], sent, said: '', leftOut: [] })
})

test('files that never fit into the grace time end the import, or are skipped', async () => {
  const minutes = [90, 90, 90, 90]
  await expect(bring({ minutes })).rejects.toThrow('Raise file-grace-s')
  expect(await bring({ minutes, skipFailingFiles: true })).toMatchObject({
    kept: ['b'],
    said: '📎 a',
    leftOut: [expect.stringContaining('waited too long')],
  })
})
