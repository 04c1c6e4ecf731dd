import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { kv } from '../../jepsen-lite/checker/kv.ts'
import { linearizable } from '../../jepsen-lite/checker/linearizable.ts'
import type { Model } from '../../jepsen-lite/checker/model.ts'
import { nameModel } from '../../jepsen-lite/checker/name-model.ts'
import { register } from '../../jepsen-lite/checker/register.ts'
import type { OpDraft } from '../../jepsen-lite/op.ts'
import { History, returnTime } from '../../jepsen-lite/operations.ts'
import { Prng } from '../../jepsen-lite/prng.ts'
import { SimulatedClients } from './simulated-operations.ts'
import { judge, story } from './story.ts'

/** Histories that are legal or nearly so lead the search deep; arbitrary ones are refuted at their first read. */

type State = string | null

interface Call {
  readonly f: string
  readonly value?: unknown
}

interface Kind {
  readonly model: Model
  readonly initial: State
  /** `n`: counts the calls. `earlier`: a state that the object has had lately. */
  readonly draw: (prng: Prng, n: number, earlier: State) => Call
}

const reads = ['read', 'get', 'lookup']

/** The state after a change; undefined: it is refused in this one. */
function changed(state: State, { f, value }: Call): State | undefined {
  if (f === 'write' || f === 'put') return value as string
  if (f === 'append') return `${state}${value as string}`
  if (f === 'cas') return (value as State[])[0] === state ? (value as State[])[1] : undefined
  const { owner } = value as { owner: string }
  if (f === 'create') return state === null ? owner : undefined
  return state === owner ? null : undefined
}

function registers(values: number): Kind {
  return {
    model: register,
    initial: null,
    draw(prng, n, earlier) {
      const f = prng.pick(['read', 'write', 'cas'])
      const value = String(values === 0 ? n : prng.below(values))
      return f === 'read' ? { f } : { f, value: f === 'cas' ? [earlier, value] : value }
    },
  }
}

function texts(text: (prng: Prng, n: number) => string): Kind {
  return {
    model: kv,
    initial: '',
    draw(prng, n) {
      const f = prng.pick(['get', 'get', 'append', 'append', 'put'])
      return f === 'get' ? { f } : { f, value: text(prng, n) }
    },
  }
}

const names: Kind = {
  model: nameModel,
  initial: null,
  draw(prng, _n, earlier) {
    const f = prng.pick(['lookup', 'lookup', 'create', 'create', 'delete', 'release'])
    const anybody = prng.pick(['ann', 'bob', 'eve', 'joe'])
    const owner = f === 'create' ? anybody : (earlier ?? anybody)
    return f === 'lookup' ? { f } : { f, value: { owner } }
  },
}

/** An object that now and then answers from an earlier state. */
function execution({ initial, draw }: Kind, seed: number): OpDraft[] {
  const prng = new Prng(seed)
  const clients = new SimulatedClients(prng, prng.pick([0, 0.05, 0.2]))
  const count = 2 + prng.below(4)
  const states = [initial]
  const earlier = (): State => prng.pick(states.slice(-3))
  for (let n = 0; n < 16;) {
    if (prng.chance(0.1)) clients.catchUp()
    const client = `c${prng.below(count)}`
    if (clients.isBusy(client)) {
      clients.goOn(client)
      continue
    }
    const call = draw(prng, n++, earlier())
    clients.begin(client, { ...call, key: 'k' }, () => {
      const state = prng.chance(0.3) ? earlier() : (states.at(-1) as State)
      if (reads.includes(call.f)) return { type: 'ok', told: state }
      const next = changed(state, call)
      if (next === undefined) return { type: 'fail' }
      states.push(next)
      return { type: 'ok' }
    })
  }
  clients.finish()
  return clients.lines
}

/** Tries every order of every set of calls that has all certain ones. A set is a number with a bit for each call. */
function fitsSomeOrder(lines: readonly OpDraft[], initial: State): boolean {
  const calls = new History(story(lines)).operations
    .filter(({ outcome }) => outcome !== 'fail')
    .map((operation, i) => ({
      ...operation,
      bit: 1 << i,
      over: operation.invoke.f === 'release' ? Infinity : returnTime(operation),
    }))
  const tried = new Set<string>()
  const search = (state: State, placed: number): boolean => {
    const left = calls.filter(({ bit }) => (placed & bit) === 0)
    const firstOver = Math.min(...left.map(({ over }) => over))
    if (firstOver === Infinity) return true
    if (tried.has(`${placed} ${state}`)) return false
    tried.add(`${placed} ${state}`)
    return left.some(({ invoke, complete, bit }) => {
      if (invoke.time > firstOver) return false
      if (reads.includes(invoke.f)) return complete?.value === state && search(state, placed | bit)
      const next = changed(state, invoke)
      return next !== undefined && search(next, placed | bit)
    })
  }
  return search(initial, 0)
}

test.for([
  ['a register whose values are written once', registers(0)],
  ['a register with three values', registers(3)],
  ['a register with eight values', registers(8)],
  ['texts that are written once', texts((_, n) => String.fromCharCode(97 + n))],
  ['texts of which one may begin with another', texts((_, n) => String(n))],
  ['texts that come again, or are empty', texts((prng) => prng.pick(['', 'a', 'b', 'ab', 'c']))],
  ['names', names],
] as const)(
  'the search agrees with brute force on nearly legal histories: %s',
  async ([, kind]) => {
    const checker = linearizable(kind.model, 'search', '')
    const seen = { valid: 0, invalid: 0 }
    await fc.assert(
      fc.property(fc.noBias(fc.nat()), (seed) => {
        const lines = execution(kind, seed)
        const expected = fitsSomeOrder(lines, kind.initial) ? 'valid' : 'invalid'
        seen[expected]++
        expect(judge(checker, lines).result).toBe(expected)
      }),
      { numRuns: 1_000, seed: 7 },
    )
    expect(Math.min(seen.valid, seen.invalid)).toBeGreaterThan(100)
  },
)
