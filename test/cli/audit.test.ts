import { afterEach, expect, test, vi } from 'vitest'
import { People } from '../../src/admin/people.ts'
import { program } from '../../src/cli/program.ts'
import { people } from '../chat/world.ts'

const w = people()
w.shadowed = false
const [lastOfMonth, firstOfNext] = [Date.parse('2027-02') - 1, Date.parse('2027-02')]
for (let n = 1; n <= 150; n++) {
  const entry = { at: lastOfMonth, by: 'operator', what: 'suspend', whom: `number ${n}` }
  w.ask('aud:2027-01', { kind: 'audit-add', entry })
}

let now: number
/** Called when a page has been read. */
let answered: () => void

vi.mock('../../src/cli/commands/people-call.ts', async (original) => ({
  ...(await original<object>()),
  askPeople: (_: unknown, request: (admin: object) => unknown) => request({ people: answer }),
}))

async function answer(_method: string, _path: string[], { query }: any): Promise<unknown> {
  const topics = { order: async (to: string, request: never) => w.ask(to, request) }
  const node = new People({ topics, clock: { now: () => now } } as never)
  const page = await node.audit(query.month, Number(query.skip), Number(query.below))
  answered()
  return page.ok && page.value
}

/** Runs the command. `onPage` gets what it has printed before. */
async function audit(words: string[], onPage: (printed: string) => void): Promise<string> {
  let printed = ''
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => Boolean((printed += String(text))))
  now = lastOfMonth
  answered = () => onPage(printed)
  await program(['admin', 'audit', ...words]).parseAsync()
  return printed
}

afterEach(() => vi.restoreAllMocks())

test('a month that ends while it is read is printed whole', async () => {
  const { entries } = JSON.parse(await audit(['--json'], () => (now = firstOfNext)))
  expect(entries).toHaveLength(150)
})

test.for([[[]], [['--json']]])(
  'each page is printed before the next is read: %j',
  async ([words]) => {
    const counts: number[] = []
    const printed = await audit(words!, (before) => counts.push(before.split('suspend').length - 1))
    expect(counts).toEqual([0, 100, 150])
    expect(printed.match(/detail/g) ?? []).toHaveLength(words!.length === 0 ? 1 : 0)
  },
)
