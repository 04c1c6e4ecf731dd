import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { People } from '../../src/admin/people.ts'
import type { FilesPage } from '../../src/admin/uploaded-files.ts'
import type { AccountFacts, TopicFacts } from '../../src/chat/admin-views.ts'
import type { AuditEntry } from '../../src/chat/audit.ts'
import { decodeMessage } from '../../src/chat/message-row.ts'
import { numberFromKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { maxGoneTopics } from '../../src/chat/user-record.ts'
import { AdminRefused } from '../../src/cli/cluster/admin-client.ts'
import { eraseCommand } from '../../src/cli/commands/erase-user.ts'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { sysTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdBytes } from '../../src/ids/user-id.ts'
import { anna, ben, people, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'

// From the command to the rules. The list of groups comes in pages of one, and one that is deleted is being restored.

const admin = 'operator root'
const other = 'grpAAAAAAAAAAE' as TopicName
const open = 'grpAAAAAAAAAAI' as TopicName
let w: World
let groups: TopicName[]
/** The topics whose messages the command has read. */
let read: Set<string>
let unreadable: TopicName | null
let uploads: () => FilesPage
let backups: object | undefined
/** Whether the list says that a group is open. */
let said: (group: TopicName) => boolean | undefined
/** Called with each request that was carried out, as `DELETE users`. 'lost': its answer is, and it is repeated. */
let carriedOut: (request: string) => unknown

const messagesIn = (topic: string) =>
  [...(w.rows.get(topic)?.values() ?? [])]
    .filter(({ table }) => table === tables.messages)
    .map(
      ({ key, value }) => [numberFromKey(key), decodeMessage(value).from, 0, null, null] as const,
    )
const authorsIn = (topic: string): string[] => messagesIn(topic).map(([, from]) => from)

async function answer(method: string, path: string[], more: any = {}): Promise<unknown> {
  const { query = {}, key } = more
  const [what, name, part, seqs = ''] = path
  if (part === 'files') return uploads()
  if (what === 'files') throw new AdminRefused('no-such-file', name!)
  const node = new People({
    topics: { order: async (to: string, request: never) => w.ask(to, request) },
    inspection: {
      messages: async (topic: string, low: number) => messagesIn(topic).filter(([n]) => n >= low),
    },
    clock: { now: () => w.now },
  } as never)
  if (name === undefined) {
    const at = Number(query.after)
    if (w.ask(groups[at]!, { kind: 'topic' }) === null) {
      const found = query.unfinished === 'yes' ? [{ topic: groups[at], isUnfinished: true }] : []
      return { found, next: at + 1 < groups.length ? String(at + 1) : null }
    }
    const found = [
      { ...(w.ask(groups[at]!, { kind: 'topic' }) as TopicFacts), open: said(groups[at]!) },
    ]
    return { found, next: at + 1 < groups.length ? String(at + 1) : null }
  }
  if (part === 'traces') return node.deleteTraces(name, seqs, Number.MAX_SAFE_INTEGER, admin)
  if (what === 'topics' && part === undefined) {
    if (name === unreadable) throw new AdminRefused('internal', 'it cannot be read')
    return w.ask(name, { kind: 'topic' }) ?? Promise.reject(new AdminRefused('no-such-topic', name))
  }
  if (what === 'topics') read.add(name)
  const page = { since: Number(query.since), from: query.from }
  const calls: Record<string, () => Promise<unknown>> = {
    'GET users': () => node.account(name),
    'POST users': () => node.setState(name, 'susp', { admin }),
    'DELETE users': () => node.deleteUser(name, true, { admin, key }),
    'GET topics': () => node.messages(name, page, admin),
    'DELETE topics': () => node.deleteMessages(name, seqs.split(',').map(Number), admin),
  }
  const answered = (await calls[`${method} ${what}`]!()) as any
  if (answered.error?.startsWith('no-such-')) throw new AdminRefused(answered.error, name)
  if (!answered.ok) throw new CommandFailed('refused', JSON.stringify(answered))
  return carriedOut(`${method} ${what}`) === 'lost' ? answer(method, path, more) : answered.value
}

vi.mock('../../src/cli/commands/people-call.ts', () => ({
  jsonOption: {},
  lookAt: async (_: unknown, path: string[], query: object) =>
    path[1] === unreadable ? null : answer('GET', path, { query }),
  askPeople: async (_: unknown, ask: (admin: object) => unknown) =>
    ask({ people: answer, status: () => ({ backups }) }),
}))

const erase = () => eraseCommand.handler({ who: ben, yes: true, json: false } as never)

/** Ben has written in the team, and has left it. He has never been in the other group. */
beforeEach(() => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  w = people()
  w.shadowed = false
  groups = [other, team]
  read = new Set()
  unreadable = null
  backups = undefined
  uploads = () => ({ files: [], next: null })
  said = (group) => group === open
  carriedOut = () => {}
  for (const group of groups) {
    w.run(anna, group, { kind: 'sub', create: 'grp' })
    w.run(anna, group, pub('x'))
  }
  w.run(ben, team, { kind: 'sub' })
  w.run(ben, team, pub('a word of Ben'))
  w.run(ben, team, { kind: 'leave', unsub: true })
})

afterEach(() => vi.restoreAllMocks())

const gaps = {
  'was deleted': () => w.ask(ben, { kind: 'close', admin }),
  'was restored'() {
    const rows = [...w.rows.get(ben)!.values()]
    w.ask(ben, { kind: 'close', admin })
    w.ask(ben, { kind: 'restore-account', rows, claimed: [], admin })
  },
  'has left more topics than it remembers'() {
    const list = (n: number, gone: boolean): void => {
      const topic = `grp${String(n).padStart(10, 'B')}A` as TopicName
      w.rows.set(topic, new Map())
      w.fact(ben, { kind: 'list', topic, gone, at: ++w.now })
    }
    for (let n = 0; n < maxGoneTopics; n++) for (const gone of [false, true]) list(n, gone)
    list(0, false)
  },
}

test.for(Object.entries(gaps))('an account that %s is erased from all groups', async ([, gap]) => {
  gap()
  await erase()
  expect(authorsIn(team)).toEqual([anna])
  const members = [...w.rows.get(team)!.values()].filter(({ table }) => table === tables.member)
  expect(members).toHaveLength(1)
  const entries = w.ask('aud:2027-01', { kind: 'audit-list', skip: 0, limit: 100 }) as AuditEntry[]
  expect(entries.filter(({ whom }) => whom === other)).toEqual([])
})

test('a group that cannot be read is named, and holds up nothing', async () => {
  gaps['was restored']()
  unreadable = other
  await expect(erase()).rejects.toThrow(`${ben} is erased, but ${other} cannot be read`)
  expect(authorsIn(team)).toEqual([anna])
  expect(w.ask(ben, { kind: 'account' })).toMatchObject({ state: 'del', erased: true })
})

test.for([null, other])('a file that may be theirs is named, also beside %s', async (group) => {
  const file = fileIdFromBytes(Buffer.alloc(16))
  gaps['was restored']()
  unreadable = group
  uploads = () => ({ files: [], unreadable: [file], next: null })
  const says = new RegExp(`^${ben} is erased, but ${group ?? ''}.*file delete.*${file}`, 's')
  await expect(erase()).rejects.toThrow(says)
  expect(authorsIn(team)).toEqual([anna])
})

test('files that cannot be listed hold up nothing else, and the command says that they are left', async () => {
  uploads = () => {
    throw new CommandFailed('refused', 'a node is old')
  }
  await expect(erase()).rejects.toThrow('but files of theirs may be left: a node is old')
  expect(w.ask(ben, { kind: 'account' })).toMatchObject({ state: 'del', erased: true })
})

test('the command is repeated for an account that is erased, and goes on to the files', async () => {
  await erase()
  uploads = () => {
    throw new Error('as far as the files')
  }
  await expect(erase()).rejects.toThrow('as far as the files')
})

test('with a whole list only its topics are read, open groups, and reports', async () => {
  groups.push(open)
  w.run(ben, open, { kind: 'sub', open: 'live://1' } as never)
  w.run(ben, open, pub('a word of a visitor'))
  w.run(ben, sysTopic, pub('a report of Ben'))
  expect([authorsIn(open), authorsIn(sysTopic)]).toEqual([[ben], [ben]])
  await erase()
  expect(read).toEqual(new Set([team, open, sysTopic]))
  expect([team, open, sysTopic].map(authorsIn)).toEqual([[anna], [], []])
  const id = Buffer.from(userIdBytes(ben))
  const hasId = (topic: string): boolean =>
    [...w.rows.get(topic)!.values()].some(({ key }) => Buffer.from(key).includes(id))
  expect([team, open, sysTopic].filter(hasId)).toEqual([])
})

test.for(['this version', '0.3.7'])(
  'a visitor is erased from an open group that was given to somebody, at a node of %s',
  async (version) => {
    if (version === '0.3.7') said = () => undefined
    groups.push(open)
    w.run(ben, open, { kind: 'sub', open: 'live://1' } as never)
    w.run(ben, open, pub('a word of a visitor'))
    w.run(anna, open, { kind: 'sub' })
    expect(w.ask(open, { kind: 'give-topic', to: anna, admin })).toBe(true)
    await erase()
    expect(authorsIn(open)).toEqual([])
  },
)

test('the command goes on to the files if the answer to the deletion is lost', async () => {
  const fates = ['lost']
  carriedOut = (request) => request === 'DELETE users' && fates.pop()
  uploads = () => {
    throw new Error('as far as the files')
  }
  await expect(erase()).rejects.toThrow('as far as the files')
})

test.for(['at the deletion', 'after it'])(
  'a command that fails %s names the id, because the login name is gone',
  async (when) => {
    const fail = (): never => {
      throw new CommandFailed('unreachable', 'nobody answers')
    }
    carriedOut = (request) => {
      if (request === 'DELETE users') said = when === 'after it' ? fail : fail()
    }
    const message = expect.stringContaining(`nobody answers\nRepeat this command with ${ben}`)
    await expect(erase()).rejects.toMatchObject({ exit: 'unreachable', message })
  },
)

test('what the user writes in another group just before the suspension is erased, too', async () => {
  carriedOut = () => {
    carriedOut = () => {}
    w.run(ben, other, { kind: 'sub' })
    w.run(ben, other, pub('a last word of Ben'))
  }
  await erase()
  expect(authorsIn(other)).toEqual([anna])
})

test('what a restore brings back while the command runs is erased, too', async () => {
  const saved = [...w.rows.get(team)!.values()]
  const messages = saved.filter(({ table }) => table === tables.messages)
  const rows = saved.filter(({ table }) => table < tables.messages)
  const ask = w.ask.bind(w)
  ask(team, { kind: 'close-topic', admin })
  groups = [other]
  w.ask = (name, request) => {
    if (request.kind === 'close') {
      ask(team, { kind: 'restore-messages', rows: messages })
      ask(team, { kind: 'restore-topic', rows, claimed: [], admin })
      groups.push(team)
    }
    return ask(name, request)
  }
  await erase()
  expect(authorsIn(team)).toEqual([anna])
})

test('a group that comes back damaged while the command runs is named', async () => {
  carriedOut = (request) => {
    if (request === 'DELETE users') unreadable = team
  }
  await expect(erase()).rejects.toThrow(`${ben} is erased, but ${team} cannot be read`)
})

test('a group in which only the second reading finds messages counts among the topics', async () => {
  w.run(ben, other, { kind: 'sub' })
  w.run(ben, other, pub('a word of Ben'))
  const saved = [...w.rows.get(other)!.values()]
  const messages = saved.filter(({ table }) => table === tables.messages)
  const rows = saved.filter(({ table }) => table < tables.messages)
  gaps['was restored']()
  w.ask(other, { kind: 'close-topic', admin })
  groups = [team]
  const ask = w.ask.bind(w)
  w.ask = (name, request) => {
    if (request.kind === 'close') {
      ask(other, { kind: 'restore-messages', rows: messages })
      ask(other, { kind: 'restore-topic', rows, claimed: [], admin })
      groups.push(other)
    }
    return ask(name, request)
  }
  await erase()
  const output = vi.spyOn(process.stderr, 'write').mock.calls.join('')
  expect(output).toContain('2 messages in 2 topics')
})

test('what a node accepts before it hears of the suspension is erased, too', async () => {
  w.run(ben, team, { kind: 'sub' })
  const ask = w.ask.bind(w)
  w.ask = (name, request) => {
    if (request.kind === 'close') w.run(ben, team, pub('a late word of Ben'))
    return ask(name, request)
  }
  await erase()
  expect(authorsIn(team)).toEqual([anna])
})

test('a group that has not heard of the deletion takes nothing behind its last reading', async () => {
  w.run(ben, team, { kind: 'sub' })
  w.late.add(team)
  carriedOut = () => {
    const isErased = (w.ask(ben, { kind: 'account' }) as AccountFacts).erased === true
    if (isErased && read.delete(sysTopic)) w.run(ben, team, pub('a late word of Ben'))
  }
  await erase()
  expect(authorsIn(team)).toEqual([anna])
})

test('a group that is deleted while it is read does not stop the command', async () => {
  groups = [other]
  carriedOut = (request) => request === 'GET topics' && w.ask(team, { kind: 'close-topic', admin })
  await erase()
  expect(w.ask(ben, { kind: 'account' })).toMatchObject({ erased: true })
})

test('a file that is gone since it was listed does not stop the command', async () => {
  const files = [{ file: fileIdFromBytes(Buffer.alloc(16)), isComing: true }]
  uploads = () => ({ files, next: null }) as never
  await expect(erase()).resolves.toBeUndefined()
})

test('a group of which the account hears while the topics are read is read, too', async () => {
  carriedOut = (request) => {
    if (request !== 'GET topics') return
    carriedOut = () => {}
    w.run(ben, other, { kind: 'sub' })
    w.run(ben, other, pub('a late word of Ben'))
  }
  await erase()
  expect(authorsIn(other)).toEqual([anna])
})

test('a user who deletes the account just before the suspension is erased all the same', async () => {
  carriedOut = () => {
    carriedOut = () => {}
    w.ask(ben, { kind: 'close', admin })
  }
  await erase()
  expect(authorsIn(team)).toEqual([anna])
  expect(w.ask(ben, { kind: 'account' })).toMatchObject({ erased: true })
})

test.for(['POST users', 'GET topics'])(
  'a command that fails at %s names the id, because the name may pass on before its repetition',
  async (failing) => {
    carriedOut = (request) => {
      if (request === failing) throw new CommandFailed('unreachable', 'nobody answers')
    }
    await expect(erase()).rejects.toThrow(`nobody answers\nRepeat this command with ${ben}`)
  },
)

test('the command ends although others write in a group between any two of its requests', async () => {
  let left = 100
  carriedOut = (request) => {
    if (request === 'GET topics' && left-- > 0) w.run(anna, team, pub('x'))
  }
  w.run(ben, team, { kind: 'sub' })
  await erase()
  expect(left).toBeGreaterThan(0)
  expect(authorsIn(team)).not.toContain(ben)
})

test('a backup that is being written does not count as the one that forgets them', async () => {
  const [began, everyMs] = [Date.now(), 3_600_000]
  backups = { everyMs, newestAt: began - everyMs - 60_000 }
  const printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  await eraseCommand.handler({ who: ben, yes: true, json: true } as never)
  const { ownBackupsBy } = JSON.parse(String(printed.mock.calls[0]![0]))
  expect(Date.parse(ownBackupsBy)).toBeGreaterThanOrEqual(began + everyMs)
})

test('the operator hears of a restore that is not finished, and how to finish it', async () => {
  w.ask(other, { kind: 'close-topic', admin })
  await expect(erase()).rejects.toThrow(`flotilla backup restore PLACE BACKUP --topic ${other}`)
  expect(w.ask(ben, { kind: 'account' })).toMatchObject({ erased: true })
})

test('a restore that nobody can finish does not hide what is left to do about backups', async () => {
  w.ask(other, { kind: 'close-topic', admin })
  const printed = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  await expect(erase()).rejects.toThrow('is not finished')
  expect(printed.mock.calls.join()).toContain('flotilla backup erase PLACE')
})
