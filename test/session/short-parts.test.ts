import { expect, test } from 'vitest'
import { normalTags } from '../../src/chat/tag-list.ts'
import { TrustedProxies } from '../../src/session/client-address.ts'
import { loginAndPassword } from '../../src/session/secret.ts'
import { liveHeap } from './heap.ts'

const length = 100_000
const proxies = new TrustedProxies(['127.0.0.1'])
const limits = { maxTagCount: 16, minTagLength: 2, maxTagLength: 96 }
/** In one piece, as it comes from a socket. */
const sent = (text: string): string => Buffer.from(text).toString()

/** Counts of guesses, limits of addresses, sessions and topics keep these, and are bounded as if they were short. */
test.for<[string, string, (part: string) => string | undefined]>([
  [
    'a login name its password',
    'somebody.called.',
    (login) => loginAndPassword(Buffer.from(`${login}:`.padEnd(length, 'x')))?.login,
  ],
  [
    'a tag the spaces around it',
    'rather-long-tag-',
    (tag) => normalTags([sent(tag.padEnd(length))], limits)[0],
  ],
  [
    'an address the header that named it',
    '198.51.100.',
    (address) => {
      const header = sent(`, ${address}`.padStart(length, 'x'))
      return proxies.clientOf('127.0.0.1', { 'x-forwarded-for': header })
    },
  ],
])('what is kept for long does not keep the rest: not %s', ([, start, partOf]) => {
  const parts = Array.from({ length: 100 }, (_, n) => start + String(100 + n))
  const before = liveHeap()
  const kept = parts.map(partOf)
  expect((liveHeap() - before) / parts.length).toBeLessThan(length / 10)
  expect(kept).toEqual(parts)
})
