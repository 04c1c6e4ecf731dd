import { loadSync } from '@grpc/proto-loader'
import type { MessageTypeDefinition } from '@grpc/proto-loader'
import { expect, test } from 'vitest'
import { fieldCheck, TooManyFields } from '../../src/grpc/field-count.ts'
import { definition } from './stock-client.ts'

const types = loadSync(definition, { keepCase: true })
const check = fieldCheck(types, 'ClientMsg')
const { serialize } = types['pbx.ClientMsg'] as MessageTypeDefinition<object, object>
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')
const many = (length: number, one: unknown): unknown[] => Array.from({ length }, () => one)

test('fields count wherever they stand', () => {
  check(serialize({ login: { cred: many(8_191, {}) } }))
  const params = Object.fromEntries(many(3_000, 0).map((_, n) => [n, Buffer.from('1')]))
  for (const message of [
    { login: { cred: many(8_192, {}) } },
    { login: { cred: [{ params }] } },
    { sub: { get_query: { data: { ranges: many(5_000, { low: 1 }) } } } },
    { extra: { attachments: many(9_000, '') } },
  ]) {
    expect(() => check(serialize(message))).toThrow(TooManyFields)
  }
})

test('contents that look like fields, long and negative numbers, and fields of later versions pass', () => {
  check(serialize({ pub: { content: Buffer.alloc(100_000, hex('2200')) } }))
  check(serialize({ get: { query: { data: { if_modified_since: 1.7e12, limit: -1 } } } }))
  check(hex('7801 79 0000000000000000 7a01ff 7d 00000000'))
})

test.for([
  ['a login that calls itself a number', '18 02 2200'],
  ['a length of six bytes', '1a 828080808000 2200'],
  ['a flag of six bytes', '0a07 38 818080808000'],
  ['a group', '7b 7c'],
  ['a part that is longer than the whole', '1a04 2200'],
  ['a text that is longer than its part', '1a02 0a02 7800'],
] as const)('%s is malformed', ([, bytes]) => {
  expect(() => check(hex(bytes))).toThrow(RangeError)
})
