import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { PassThrough } from 'node:stream'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { work } from '../../src/edge/work-debts.ts'
import { Intake } from '../../src/files/intake.ts'
import { BrokenOff, readForm, sentBody } from '../../src/files/upload-form.ts'
import type { FilePart } from '../../src/files/upload-form.ts'
import { realSystem } from '../../src/node/system.ts'

/** An upload must end, and leave nothing at work, at whatever step it breaks off. */
const { timers } = realSystem((error) => {
  throw error
})
const disk = { isShared: false, pieceBytes: 512 * 1024 }
const intake = new Intake({ disk, timers, uploads: () => 1 })
const part = (name: string): string =>
  `--b\r\ncontent-disposition: form-data; name="${name}"\r\n\r\n`

/** `complete`: the node has all bytes, although nobody has read them yet. */
function requestOf(body: string, complete: boolean): IncomingMessage {
  const headers = { 'content-type': 'multipart/form-data; boundary=b' }
  const request = Object.assign(new PassThrough(), { headers, complete })
  request.write(body)
  return request as unknown as IncomingMessage
}

async function useUp({ chunks }: Pick<FilePart, 'chunks'>): Promise<null> {
  for await (const chunk of chunks) expect(chunk.length).toBeGreaterThan(0)
  return null
}

test.for([false, true])('a client goes before its body is read; all sent: %s', async (complete) => {
  const request = requestOf(`${part('file')}x`, complete)
  await once(request.destroy(), 'close')
  expect(await readForm(request, intake, new Map(), useUp)).toBe('aborted')
  await expect(useUp({ chunks: sentBody(request, intake) })).rejects.toThrow(BrokenOff)
})

test('a client goes when it has sent all, and the node has read a part', async () => {
  const [form, plain] = [requestOf(`${part('file')}x`, true), requestOf('x', true)]
  const read = readForm(form, intake, new Map(), useUp)
  const sent = useUp({ chunks: sentBody(plain, intake) })
  await turn()
  form.destroy()
  plain.destroy()
  await expect(sent).rejects.toThrow(BrokenOff)
  expect(await read).toBe('aborted')
})

test('a form ends only when nobody works on its file any more', async () => {
  const request = requestOf(`${part('file')}x`, false)
  const steps: string[] = []
  const read = readForm(request, intake, new Map(), async (file) => {
    await once(request.destroy(), 'close')
    await turn() // as while a password is checked
    steps.push('worked')
    return useUp(file)
  })
  steps.push(String(await read))
  expect(steps).toEqual(['worked', 'aborted'])
})

test('a form is not read on while its sender is in debt', async () => {
  const request = requestOf(`${part('file')}x\r\n`, true)
  request.push(`${part('id')}7\r\n--b--`)
  request.push(null)
  const fields = new Map<string, string>()
  let pay: () => void = () => undefined
  const paid = new Promise<void>((resolve) => (pay = resolve))
  const read = readForm(request, intake, fields, useUp, { pays: () => paid })
  await turn()
  expect(fields.size).toBe(0)
  pay()
  expect([await read, fields.get('id')]).toEqual([null, '7'])
})

test('a piece with more parts than a form may have is not parsed at all', async () => {
  const request = requestOf(`${part('file')}x\r\n${`${part('id')}7\r\n`.repeat(30)}`, false)
  const fields = new Map<string, string>()
  let isParsed = false
  const fault = await readForm(request, intake, fields, (file) => {
    isParsed = true
    return useUp(file)
  })
  expect({ fault, isParsed }).toEqual({ fault: 'malformed', isParsed: false })
})

test.for([
  [4_000, null],
  [4_100, 'malformed'],
] as const)('the name of a part behind %i bytes of headers: %s', async ([bytes, fault]) => {
  const padded = part('file').replace('\r\n', `\r\nx: ${'x'.repeat(bytes)}\r\n`)
  const request = requestOf(`${padded}x\r\n--b--`, true)
  request.push(null)
  expect(await readForm(request, intake, new Map(), useUp)).toBe(fault)
})

test('P10: each part of a form is paid for', async () => {
  const request = requestOf(`${`${part('id')}7\r\n`.repeat(10)}--b--`, true)
  request.push(null)
  let ms = 0
  await readForm(request, intake, new Map(), useUp, { pays: (more) => void (ms += more) })
  expect(ms).toBeGreaterThan(10 * work.formPart)
})
