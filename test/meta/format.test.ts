import { expect, test } from 'vitest'
import { decodeCommand, decodeState, encodeCommand } from '../../src/meta/codec.ts'
import { decodeOutboxItem } from '../../src/partition/outbox.ts'

test.each([decodeCommand, decodeState])('a newer format is refused with the cure', (decode) => {
  expect(() => decode(Uint8Array.of(2, 0x80))).toThrow(
    'the state of the cluster was written by a newer Flotilla (format 2, this one reads up to 1): start the newer version here',
  )
})

/** A command, and in each row the bytes of its text: as a node wrote them, and as 0.3.21 wrote what it had read of them. */
const head = '0182a46b696e64ac7265766f6b652d746f6b656ea468617368'
const whole = 'a9d18ff09f9880efbfbd'

test.each([
  ['0.3.21', 'a9d18ff09f9880eda0bd', 'afd18ff09f9880efbfbdefbfbdefbfbd', 'я😀\ufffd\ufffd\ufffd'],
  ['this version', whole, whole, 'я😀\ufffd'],
])('half a character that %s wrote is read and stored as by 0.3.21', (_, written, stored, hash) => {
  const bytes = Buffer.from(head + written, 'hex')
  const command = decodeCommand(bytes)
  expect(command).toEqual({ kind: 'revoke-token', hash })
  expect(Buffer.from(encodeCommand(command)).toString('hex')).toBe(head + stored)
  expect(decodeOutboxItem(bytes.subarray(1))).toEqual(command)
})

test('half a character is written as one U+FFFD', () => {
  const bytes = encodeCommand({ kind: 'revoke-token', hash: 'я😀\ud83d' })
  expect(Buffer.from(bytes).toString('hex')).toBe(head + whole)
})
