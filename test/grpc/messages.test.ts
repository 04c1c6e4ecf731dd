import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { loadSync } from '@grpc/proto-loader'
import type { MethodDefinition } from '@grpc/proto-loader'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import {
  answerMessage,
  answerText,
  identityOf,
  requestMessage,
  requestText,
} from '../../src/grpc/messages.ts'
import { definition } from './stock-client.ts'

const types = loadSync(definition, { keepCase: true, longs: Number, enums: String })
const { MessageLoop } = types['pbx.Node'] as { MessageLoop: MethodDefinition<any, any> }
const { requestSerialize, requestDeserialize, responseSerialize, responseDeserialize } = MessageLoop

/** What is left of a request, or of a message of the server, after its way through protobuf. */
function request(text: string): string {
  return requestText(requestDeserialize(requestSerialize(requestMessage(text))))
}
function answer(text: string): string {
  return answerText(responseDeserialize(responseSerialize(answerMessage(text))))
}

/** This character is taken out of fields of the type string (wire/exact-numbers.ts). */
const clean = (text: string): string => text.replaceAll('\ufdd0', '')
const text = fc
  .string({ minLength: 1, unit: 'grapheme' })
  .map(clean)
  .filter((made) => made !== '')
const count = fc.integer({ min: 1, max: 2 ** 31 - 1 })
const flag = fc.constant(true)
const json = fc
  .jsonValue({ stringUnit: 'binary' })
  .map((value) => JSON.parse(JSON.stringify(value)))
const jsonMap = fc.dictionary(text, json, { minKeys: 1 })
const secret = fc.uint8Array({ minLength: 1 }).map((bytes) => Buffer.from(bytes).toString('base64'))
const time = fc.integer({ min: 1, max: 4e12 }).map((ms) => new Date(ms).toISOString())
const list = <T>(of: fc.Arbitrary<T>) => fc.array(of, { minLength: 1, maxLength: 3 })
const word = (...words: string[]) => fc.constantFrom(...words)

/** Any of these fields, and at least one: empty parts are left out on the way. */
const some = (fields: Record<string, fc.Arbitrary<unknown>>) =>
  fc.record(fields, { requiredKeys: [] }).filter((made) => Object.keys(made).length > 0)

const ranges = list(some({ low: count, hi: count }))
const access = some({ want: text, given: text })
const defacs = some({ auth: text, anon: text })
const credential = some({ meth: text, val: text, resp: text, params: jsonMap })
const setDesc = some({ defacs, public: json, private: json, trusted: json })
const set = {
  desc: setDesc,
  sub: some({ user: text, mode: text }),
  tags: list(text),
  cred: credential,
  aux: jsonMap,
}
const level = word('anon', 'auth', 'root')
const options = some({
  ims: time,
  user: text,
  topic: text,
  since: count,
  before: count,
  limit: count,
  ranges,
})
const get = { what: text, desc: options, sub: options, data: options }
const event = word('accept', 'answer', 'hang-up', 'ice-candidate', 'invite', 'offer', 'ringing')
const mark = word('read', 'recv', 'kp', 'call')
const named = { id: text, topic: text }

const requests = {
  hi: { id: text, ua: text, ver: text, dev: text, lang: text, platf: text, bkg: flag },
  acc: {
    id: text,
    user: text,
    scheme: text,
    secret,
    login: flag,
    tags: list(text),
    desc: setDesc,
    cred: list(credential),
    status: text,
    authlevel: level,
    tmpscheme: text,
    tmpsecret: secret,
  },
  login: { id: text, scheme: text, secret, cred: list(credential) },
  sub: { ...named, set: some(set), get: some(get) },
  leave: { ...named, unsub: flag },
  pub: { ...named, noecho: flag, head: jsonMap, content: json },
  get: { ...named, ...get },
  set: { ...named, ...set },
  del: {
    ...named,
    what: word('msg', 'topic', 'sub', 'user', 'cred'),
    delseq: ranges,
    user: text,
    cred: credential,
    hard: flag,
  },
  note: { topic: text, what: mark, seq: count, unread: count, event, payload: json },
}
const extra = some({ attachments: list(text), obo: text, authlevel: level })

const marks = { seq: count, read: count, recv: count, clear: count }
const shown = { public: json, trusted: json, private: json }
const row = {
  updated: time,
  touched: time,
  online: flag,
  acs: access,
  ...marks,
  ...shown,
  seen: some({
    when: time,
    ua: text,
  }),
}
const answers = {
  ctrl: { ...named, code: count, text, params: jsonMap },
  data: { topic: text, from: text, ts: time, seq: count, head: jsonMap, content: json },
  pres: {
    topic: text,
    src: text,
    ua: text,
    seq: count,
    clear: count,
    delseq: ranges,
    tgt: text,
    act: text,
    dacs: access,
    what: word(
      'on',
      'off',
      'ua',
      'upd',
      'gone',
      'acs',
      'term',
      'msg',
      'read',
      'recv',
      'del',
      'tags',
      'aux',
    ),
  },
  info: { topic: text, src: text, from: text, what: mark, seq: count, event, payload: json },
  meta: {
    ...named,
    desc: some({ ...row, created: time, state: text, chan: flag, defacs }),
    sub: list(some({ ...row, deleted: time, user: text, topic: text })),
    del: some({ clear: count, delseq: ranges }),
    tags: list(text),
    cred: list(some({ meth: text, val: text, done: flag })),
    aux: jsonMap,
  },
}

test.for(Object.entries(requests))('{%s} arrives as it was sent', async ([verb, fields]) => {
  const message = fc.record({ [verb]: some(fields), extra }, { requiredKeys: [verb] })
  await fc.assert(
    fc.property(message, (sent) => {
      expect(JSON.parse(request(JSON.stringify(sent)))).toEqual(sent)
    }),
  )
})

test.for(Object.entries(answers))('{%s} of the server, likewise', async ([kind, fields]) => {
  await fc.assert(
    fc.property(some(fields), (said) => {
      expect(JSON.parse(answer(JSON.stringify({ [kind]: said })))).toEqual({ [kind]: said })
    }),
  )
})

test('numbers keep their digits', () => {
  const content = '{"order":12345678901234567890,"price":0.12345678901234567890}'
  const sent = `{"pub":{"topic":"grp1","content":${content}}}`
  expect(request(sent)).toBe(sent)
  const said = `{"data":{"topic":"grp1","seq":7,"content":${content}}}`
  expect(answer(said)).toBe(said)
})

test('the mark of long numbers is no way to write them, or anything else, in other places', () => {
  const pub = {
    id: '\ufdd07',
    topic: 'grp1\ufdd0',
    head: { '\ufdd0x': Buffer.from('"\ufdd0{}"'), y: Buffer.from('"\ufdd07"') },
  }
  const tags = ['\ufdd07']
  expect(requestText(requestDeserialize(requestSerialize({ pub })))).toBe(
    '{"pub":{"id":"7","topic":"grp1","head":{"\ufdd0x":"\ufdd0{}","y":"\ufdd07"}}}',
  )
  const set = { topic: 'me', query: { tags } }
  expect(requestText(requestDeserialize(requestSerialize({ set })))).toBe(
    '{"set":{"topic":"me","tags":["7"]}}',
  )
})

test('what stock clients write beside what they mean says nothing', () => {
  const empty = { default_acs: {}, public: Buffer.alloc(0) }
  const sub = { id: '7', topic: 'me', set_query: { desc: empty, sub: {} } }
  const written = requestSerialize({ sub, extra: { on_behalf_of: '', auth_level: 'NONE' } })
  expect(requestText(requestDeserialize(written))).toBe('{"sub":{"id":"7","topic":"me"}}')
  expect(requestText(requestDeserialize(requestSerialize({ leave: {} })))).toBe('{"leave":{}}')
})

test('what model.proto cannot say', () => {
  const said = (message: object) => answerMessage(JSON.stringify(message))
  expect(said({ pres: { topic: 'me', what: 'react' } })).toBeNull()
  expect(said({ info: { topic: 'grp1', what: 'data' } })).toBeNull()
  expect(said({ info: { topic: 'grp1', what: 'kpa' } })).toEqual({
    info: { topic: 'grp1', what: 'KP' },
  })
  // The deletion of something that this version does not know must not become one of messages.
  const later = requestSerialize({ del: { id: '1', what: 9 } })
  expect(requestText(requestDeserialize(later))).toBe('{"del":{"id":"1","what":"9"}}')
})

test('bytes that are no JSON', () => {
  for (const content of ['hello', '{"a":1}}', '"\xff"']) {
    const pub = { id: '7', topic: 'grp1', content: Buffer.from(content, 'latin1') }
    const message = requestDeserialize(requestSerialize({ pub }))
    expect(() => requestText(message)).toThrow()
    expect(identityOf(message)).toEqual({ id: '7', topic: 'grp1' })
  }
})

/** What nodes say in the transcripts. */
function answersInTranscripts(): Record<string, any>[] {
  const folder = join(import.meta.dirname, '../session/transcripts')
  const texts = readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'))
  return [...texts.join('\n').matchAll(/^[\w.]+ [<=]\d* (.*)$/gm)].map(([, message = '']) =>
    parse(`{${message.replaceAll('TIME', '2026-12-24T12:00:00.000Z')}}`),
  )
}

/** The names of the fields that are no longer there, or are something else. Empty ones mean nothing. */
function lost(before: unknown, after: unknown, path: string): string[] {
  if (typeof before !== 'object' || before === null) {
    return !before || before === after ? [] : [path]
  }
  return Object.entries(before).flatMap(([name, value]) =>
    lost(value, (after as any)?.[name], Array.isArray(before) ? path : `${path}.${name}`),
  )
}

test('of all that nodes say in the transcripts, only what docs/grpc.md names is lost', () => {
  const said = answersInTranscripts()
  expect(said.length).toBeGreaterThan(500)
  const missing = said.flatMap((message) => {
    const [kind = ''] = Object.keys(message)
    const text = JSON.stringify(message)
    if (answerMessage(text) === null) return [`${kind} ${message[kind].what}`]
    return lost(message[kind], JSON.parse(answer(text))[kind], kind)
  })
  const reactions = /^(data|meta)\.react\b|^meta\.desc\.mrrid$|^pres react$/
  expect([...new Set(missing)].filter((path) => !reactions.test(path)).toSorted()).toEqual([
    'meta.desc.acs.mode', // follows from the others
    'meta.desc.subcnt',
    'meta.sub.acs.mode',
    'meta.sub.subcnt',
    'pres pull',
    'pres push',
    'pres.val', // the same as `ua`
  ])
})

test.for([
  '{"pres":{"topic":"me","what":"on","ua":"half \\ud800"}}',
  '{"data":{"topic":"grpOne","head":{"half \\udc00":1}}}',
  '{"meta":{"topic":"grpOne","aux":{"half \\ud800":1}}}',
  '{"meta":{"topic":"grpOne","tags":["half \\ud800"]}}',
])('half a character is not written, because clients refuse all of %s then', (said) => {
  const bytes = responseSerialize(answerMessage(said))
  expect(bytes.includes('half \ufffd')).toBe(true)
})
