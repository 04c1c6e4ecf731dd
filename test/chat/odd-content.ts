import * as fc from 'fast-check'

/** An object that is neither a number nor a text, whatever asks. */
const stubborn = { toString: 1, valueOf: 1 }
const odd = fc.oneof(
  fc.constantFrom('IM', 'EX', 'LN', 'QQ', 'BR', 'HD', 'toString', 'a text', '/a.png'),
  fc.constantFrom<unknown>(null, true, 0, 1, -1, 2, 1.5, 1e99, [], [null], {}, stubborn),
)
const some = <T extends object>(fields: { [name in keyof T]: fc.Arbitrary<T[name]> }) =>
  fc.oneof(odd, fc.record(fields, { requiredKeys: [] }))
const list = (of: fc.Arbitrary<unknown>) => fc.oneof(odd, fc.array(of, { maxLength: 3 }))

/** Contents that look like Drafty (protocol.md 9), and whose parts have any type. Clients may write them. */
export const oddContent = some({
  txt: odd,
  fmt: list(some({ at: odd, len: odd, tp: odd, key: odd })),
  ent: list(some({ tp: odd, data: some({ name: odd, url: odd, ref: odd, val: odd, mime: odd }) })),
})

/** The same for what other protocols write into the head. */
export const oddHead = fc.record({
  kim: some({ type: odd, extra: odd }),
  goim: some({ op: odd, base64: odd }),
})
