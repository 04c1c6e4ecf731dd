import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { FileFacts, FoundFile } from '../../src/chat/ask.ts'
import { maxReleased, maxReleasedSpans } from '../../src/chat/attachments.ts'
import { auditName } from '../../src/chat/audit.ts'
import { maxComingMs, usageOf, usageOfAll } from '../../src/chat/file-manifest.ts'
import { shownFiles } from '../../src/chat/shown-files.ts'
import { fileIdFromBytes, fileUrl } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { anna, ben, chat, codes, people, pub, team } from './world.ts'
import type { World } from './world.ts'

const file = (n: number): FileId => fileIdFromBytes(new Uint8Array(16).fill(n))
const facts: FileFacts = { size: 1_000, type: 'image/png', hash: 'ff', at: 1 }
const graceMs = 3_600_000

/** Uploads it, as `uid`. */
function upload(world: World, id: FileId, uid: UserId | '' = anna): void {
  expect(world.ask(id, { kind: 'file-begin', uid })).toBe('ok')
  expect(world.ask(id, { kind: 'file-commit', file: facts })).toBe('ok')
}

/** After the grace time: is it still there? */
function survives(world: World, id: FileId): boolean {
  world.now += graceMs + 1
  world.ask(id, { kind: 'file-sweep', graceMs })
  return world.ask(id, { kind: 'file-find' }) !== null
}

function chatting(world: World): void {
  world.run(anna, chat, { kind: 'sub' })
  world.run(ben, chat, { kind: 'sub' })
}

describe('a manifest', () => {
  test('exists from its commit on, and commits twice as once', () => {
    const world = people()
    const id = file(1)
    expect(world.ask(id, { kind: 'file-find' })).toBe(null)
    world.ask(id, { kind: 'file-begin', uid: anna })
    expect(world.ask(id, { kind: 'file-find' })).toBe('coming')
    upload(world, id)
    upload(world, id)
    expect(world.ask(id, { kind: 'file-find' })).toEqual({ file: facts, shown: false })
    expect(world.ask(usageOf(anna), { kind: 'file-usage' })).toEqual({ files: 1, bytes: 1_000 })
    expect(world.ask(usageOfAll, { kind: 'file-usage' })).toEqual({ files: 1, bytes: 1_000 })
  })

  test('that was given up, or never began, cannot be committed', () => {
    const world = people()
    const id = file(1)
    expect(world.ask(id, { kind: 'file-commit', file: facts })).toBe('gone')
    world.ask(id, { kind: 'file-begin', uid: anna })
    world.ask(id, { kind: 'file-give-up' })
    expect(world.ask(id, { kind: 'file-commit', file: facts })).toBe('gone')
    world.ask(id, { kind: 'file-begin', uid: anna })
    world.now += maxComingMs
    expect(world.ask(id, { kind: 'file-sweep', graceMs: 0 })).toBe(false)
    world.now++
    expect(world.ask(id, { kind: 'file-sweep', graceMs: 0 })).toBe(true)
    expect(world.ask(id, { kind: 'file-commit', file: facts })).toBe('gone')
  })

  test('is not given up once it is committed', () => {
    const world = people()
    upload(world, file(1))
    world.ask(file(1), { kind: 'file-give-up' })
    expect(world.ask(file(1), { kind: 'file-find' })).not.toBe(null)
  })

  test('goes after the grace time, and gives back what it used', () => {
    const world = people()
    upload(world, file(1))
    world.now += graceMs
    expect(world.ask(file(1), { kind: 'file-sweep', graceMs })).toBe(false)
    expect(survives(world, file(1))).toBe(false)
    expect(world.ask(usageOf(anna), { kind: 'file-usage' })).toEqual({ files: 0, bytes: 0 })
    expect(world.ask(usageOfAll, { kind: 'file-usage' })).toEqual({ files: 0, bytes: 0 })
  })
})

describe('messages', () => {
  test('keep their files until the last of them is deleted for everybody', () => {
    const world = people()
    chatting(world)
    upload(world, file(1))
    const files = [file(1), file(2)] // the second one does not exist
    expect(codes(world.run(anna, chat, pub('one', { files })))).toEqual([202])
    world.run(ben, chat, pub('two', { files: [file(1)] }))
    expect(survives(world, file(1))).toBe(true)
    world.now -= graceMs // messages are young again
    const remove = (low: number, hard: boolean) =>
      world.run(anna, chat, { kind: 'del', what: 'msg', delseq: [{ low }], hard })
    world.limits = { ...world.limits, messageDeleteAgeS: 0 }
    remove(1, true)
    expect(survives(world, file(1))).toBe(true)
    remove(2, false) // for herself only
    expect(survives(world, file(1))).toBe(true)
    remove(2, true)
    remove(2, true)
    expect(survives(world, file(1))).toBe(false)
  })

  test('a publish that comes twice names its files once', () => {
    const world = people()
    chatting(world)
    upload(world, file(1))
    const command = pub('one', { files: [file(1)] })
    world.run(anna, chat, command)
    world.run(anna, chat, command)
    world.run(anna, chat, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true })
    expect(survives(world, file(1))).toBe(false)
  })

  test('a topic that ends gives all its files back, however many they are', () => {
    const world = people()
    world.shadowed = false
    world.run(anna, team, { kind: 'sub', create: 'grp' })
    const ids = Array.from({ length: 2 * maxReleased + 100 }, (_, i) =>
      fileIdFromBytes(Uint8Array.from({ length: 16 }, (__, at) => (at < 2 ? i >> (8 * at) : 7))),
    )
    for (const id of ids) {
      upload(world, id)
      world.run(anna, team, pub('x', { files: [id] }))
    }
    world.run(anna, team, { kind: 'del', what: 'topic', hard: true })
    expect(ids.filter((id) => survives(world, id))).toEqual([])
  })

  test('of many spans some are looked up at once, and the others follow', () => {
    const world = people()
    world.shadowed = false
    world.run(anna, team, { kind: 'sub', create: 'grp' })
    const ids = Array.from({ length: 2 * maxReleasedSpans + 1 }, (_, i) => file(i))
    for (const id of ids) {
      upload(world, id)
      world.run(anna, team, pub('x', { files: [id] }))
      world.run(anna, team, pub('stays'))
    }
    const delseq = ids.map((_, i) => ({ low: 2 * i + 1 }))
    const { outbox } = world.run(anna, team, { kind: 'del', what: 'msg', delseq, hard: true })
    expect(outbox.map(({ to }) => to)).toEqual([...ids.slice(0, maxReleasedSpans), team])
    expect(ids.filter((id) => survives(world, id))).toEqual([])
  })

  test('trimming gives files back, too', () => {
    const world = people()
    world.limits = { ...world.limits, keepMessages: 2 }
    chatting(world)
    upload(world, file(1))
    world.run(anna, chat, pub('one', { files: [file(1)] }))
    world.run(anna, chat, pub('two'))
    expect(survives(world, file(1))).toBe(true)
    world.run(anna, chat, pub('three'))
    expect(survives(world, file(1))).toBe(false)
  })
})

describe('a deleted file', () => {
  const id = file(1)
  const files = [id]
  const desc = { public: { photo: { ref: fileUrl(id, 'png') } } }
  const isServed = (world: World): boolean =>
    (world.ask(id, { kind: 'file-find' }) as FoundFile).isDeleted !== true
  const remove = (world: World, low: number) =>
    world.run(anna, chat, { kind: 'del', what: 'msg', delseq: [{ low }], hard: true })

  function sent(): World {
    const world = people()
    chatting(world)
    upload(world, id)
    world.run(anna, chat, pub('one', { files }))
    return world
  }

  function deleted(): World {
    const world = sent()
    remove(world, 1)
    world.now++
    return world
  }

  const later = { head: null, content: '"x"', idempotencyKey: { key: '1'.repeat(16), request: 1 } }
  const ways: Record<string, (world: World, uid: UserId) => unknown> = {
    'a message': (world, uid) => world.run(uid, chat, pub('again', { files })),
    'a scheduled message'(world, uid) {
      world.ask(chat, { kind: 'schedule', uid, at: world.now + 1, files, ...later })
      world.now++
      world.ask(chat, { kind: 'send-scheduled' })
    },
    'a card': (world, uid) => world.run(uid, uid, { kind: 'set', desc }),
    'a group': (world, uid) => world.run(uid, team, { kind: 'sub', create: 'grp', desc }),
  }

  test.each(Object.keys(ways))('comes back by %s of its uploader, and of nobody else', (way) => {
    const fates = [anna, ben].map((uid) => {
      const world = deleted()
      ways[way]!(world, uid)
      return [isServed(world), survives(world, id)]
    })
    expect(fates).toEqual([
      [true, true],
      [false, false],
    ])
  })

  test('does not come back as the picture of a new account', () => {
    const world = deleted()
    world.account(userIdFromHalves(0, 55), desc)
    expect(isServed(world)).toBe(false)
  })

  test('that its uploader has sent again does not go with the message of another', () => {
    const world = deleted()
    for (const uid of [ben, anna]) world.run(uid, chat, pub('again', { files }))
    remove(world, 2)
    expect([isServed(world), survives(world, id)]).toEqual([true, true])
  })

  test('stays if it was forwarded before, however late it hears of that', () => {
    const world = sent()
    world.run(ben, team, { kind: 'sub', create: 'grp' })
    world.late.add(id)
    world.run(ben, team, pub('look', { files }))
    world.late.clear()
    world.now++
    remove(world, 1)
    world.now += 60_000
    world.catchUp()
    expect([isServed(world), survives(world, id)]).toEqual([true, true])
  })
})

test('an administrator deletes a file for good, whatever names it', () => {
  const world = people()
  const id = file(1)
  const order = { kind: 'file-delete', admin: 'operator kim' } as const
  expect(world.ask(id, order)).toBe(false)
  chatting(world)
  upload(world, id)
  world.run(ben, chat, pub('mine now', { files: [id] }))
  expect(world.ask(id, order)).toEqual({ uid: anna, changed: true })
  world.run(anna, chat, pub('again', { files: [id] }))
  world.run(anna, chat, { kind: 'del', what: 'topic', hard: true })
  expect(world.ask(id, order)).toEqual({ uid: anna, changed: false })
  expect(world.ask(auditName(world.now), { kind: 'audit-list', skip: 0, limit: 9 })).toMatchObject([
    { by: 'operator kim', what: 'delete file', whom: id, detail: `uploaded by ${anna}` },
  ])
  for (const name of [usageOf(anna), usageOfAll])
    expect(world.ask(name, { kind: 'file-usage' })).toEqual({ files: 0, bytes: 0 })
  expect(survives(world, id)).toBe(false)
  expect(world.ask(id, { kind: 'file-begin', uid: anna })).toBe('gone')
})

describe('descriptions', () => {
  const photo = (id: FileId) => ({ photo: { type: 'jpeg', ref: fileUrl(id, 'jpeg') } })
  const isShown = (world: World, id: FileId): boolean =>
    (world.ask(id, { kind: 'file-find' }) as FoundFile).shown

  test('show their files to everybody, and keep them', () => {
    const world = people()
    upload(world, file(1))
    upload(world, file(2))
    world.run(anna, anna, { kind: 'sub' })
    expect(isShown(world, file(1))).toBe(false)
    world.run(anna, anna, { kind: 'set', desc: { public: photo(file(1)) } })
    expect(isShown(world, file(1))).toBe(true)
    expect(survives(world, file(1))).toBe(true)
    upload(world, file(2))
    world.run(anna, anna, { kind: 'set', desc: { public: photo(file(2)) } })
    expect(isShown(world, file(1))).toBe(false)
    expect(survives(world, file(1))).toBe(false)
    expect(survives(world, file(2))).toBe(true)
    world.run(anna, anna, { kind: 'del', what: 'user', hard: true })
    expect(survives(world, file(2))).toBe(false)
  })

  const desc = { public: photo(file(1)) }
  const admin = 'app shop'
  const newcomer = userIdFromHalves(0, 55)
  const account = { uid: newcomer, level: 'auth', at: 1, defacs: { auth: 0, anon: 0 } } as const
  const create = (world: World, more = {}) =>
    world.ask(newcomer, {
      kind: 'account-create',
      account: { ...account, tags: [], ...desc, ...more },
    })

  test.for<[string, boolean, (world: World) => unknown]>([
    ['another user', false, (it) => it.run(ben, ben, { kind: 'set', desc })],
    ['their group', false, (it) => it.run(ben, team, { kind: 'sub', create: 'grp', desc })],
    ['a new account', false, (it) => create(it)],
    ['a program for a user', true, (it) => it.run(ben, ben, { kind: 'set', desc, admin })],
    [
      'one for a group',
      true,
      (it) => it.run(ben, team, { kind: 'sub', create: 'grp', desc, admin }),
    ],
    ['one for a new account', true, (it) => create(it, { admin })],
  ])('of %s make the file of somebody else public: %s', ([, isPublic, show]) => {
    const world = people()
    upload(world, file(1))
    show(world)
    expect([isShown(world, file(1)), survives(world, file(1))]).toEqual([isPublic, true])
    world.run(anna, anna, { kind: 'set', desc })
    expect(isShown(world, file(1))).toBe(true)
  })

  test('of others neither hide what its uploader shows, nor show it again later', () => {
    const world = people()
    upload(world, file(1))
    const show = (uid: UserId, n: number) =>
      world.run(uid, uid, { kind: 'set', desc: { public: photo(file(n)) } })
    world.run(anna, team, { kind: 'sub', create: 'grp' })
    world.run(anna, team, pub('keeps it', { files: [file(1)] }))
    const steps = [
      [anna, 1],
      [ben, 1],
      [ben, 2],
      [anna, 2],
      [ben, 1],
    ] as const
    const seen = steps.map(([uid, n]) => show(uid, n) && isShown(world, file(1)))
    expect(seen).toEqual([true, true, true, false, false])
  })

  test('of a group keep their picture under its next owner', () => {
    const world = people()
    upload(world, file(1))
    world.run(anna, team, { kind: 'sub', create: 'grp', desc })
    world.run(ben, team, { kind: 'sub' })
    world.ask(team, { kind: 'give-topic', to: ben, admin })
    const renamed = { public: { ...desc.public, fn: 'Lunch' } }
    expect(codes(world.run(ben, team, { kind: 'set', desc: renamed }))).toEqual([200])
    expect(isShown(world, file(1))).toBe(true)
  })

  test('of a new account and of a group count as well', () => {
    const world = people()
    upload(world, file(1), '')
    upload(world, file(2))
    world.account(newcomer, desc)
    world.run(anna, team, { kind: 'sub', create: 'grp', desc: { public: photo(file(2)) } })
    expect([isShown(world, file(1)), isShown(world, file(2))]).toEqual([true, true])
    world.run(anna, team, { kind: 'del', what: 'topic', hard: true })
    expect(isShown(world, file(2))).toBe(false)
  })

  test('files that are listed beside a description are kept until others are listed', () => {
    const world = people()
    for (const n of [1, 2, 3, 4]) upload(world, file(n))
    const set = (n: number) => ({
      kind: 'set' as const,
      desc: { private: { n } },
      files: [file(n)],
    })
    world.run(anna, team, { kind: 'sub', create: 'grp', desc: {}, files: [file(1)] })
    world.run(ben, team, { kind: 'sub' })
    world.run(ben, team, set(2)) // only the owner's count
    world.run(anna, anna, { kind: 'sub' })
    world.run(anna, anna, set(3))
    expect([1, 2, 3].map((n) => survives(world, file(n)))).toEqual([true, false, true])
    upload(world, file(2))
    world.run(anna, team, set(2))
    world.run(anna, team, { kind: 'set', desc: { private: { n: 5 } } })
    world.run(anna, anna, set(4))
    expect([1, 2, 3].map((n) => survives(world, file(n)))).toEqual([false, true, false])
    world.run(anna, anna, { kind: 'del', what: 'user', hard: true })
    expect([2, 4].map((n) => survives(world, file(n)))).toEqual([false, false])
  })

  test.for([
    [{ photo: { ref: fileUrl(file(1), 'png') } }, 1],
    [{ a: [fileUrl(file(1), ''), fileUrl(file(1), 'png'), fileUrl(file(2), '')] }, 2],
    [{ photo: { ref: `https://example.org${fileUrl(file(1), '')}` } }, 0],
    [{ photo: { ref: file(1).slice(4) } }, 0],
    ['text', 0],
    [undefined, 0],
  ] as const)('%j: %i', ([value, count]) => {
    expect(shownFiles(value).size).toBe(count)
  })
})

test('references are what is there, whatever is done', () => {
  const act = fc.oneof(
    fc.record({ files: fc.uniqueArray(fc.integer({ min: 1, max: 3 }), { maxLength: 2 }) }),
    fc.record({ low: fc.integer({ min: 1, max: 90 }), count: fc.integer({ min: 1, max: 70 }) }),
  )
  fc.assert(
    fc.property(fc.array(act, { maxLength: 100 }), (acts) => {
      const world = people()
      chatting(world)
      for (const n of [1, 2, 3]) upload(world, file(n))
      const lists: (readonly number[])[] = []
      for (const one of acts) {
        if ('files' in one) {
          const files = one.files.map(file)
          world.run(anna, chat, pub('x', files.length > 0 ? { files } : {}))
          lists.push(one.files)
        } else if (one.low <= lists.length) {
          const delseq = [{ low: one.low, hi: one.low + one.count }]
          world.run(anna, chat, { kind: 'del', what: 'msg', delseq, hard: true })
          lists.fill([], one.low - 1, one.low + one.count - 1)
        }
      }
      const named = new Set(lists.flat())
      for (const n of [1, 2, 3]) expect(survives(world, file(n))).toBe(named.has(n))
    }),
    { numRuns: 40 },
  )
})

test('a file hears that its message has expired also if the end of a call brought that about', () => {
  const world = people()
  chatting(world)
  upload(world, file(1))
  world.run(anna, chat, { kind: 'set', aux: { keep: 60 } })
  world.run(anna, chat, pub('x', { files: [file(1)] }))
  world.now += 40_000
  world.run(anna, chat, pub('call', { head: '{"webrtc":"started"}' }))
  world.now += 30_000
  world.ask(chat, { kind: 'call-end', seq: 2, isLate: true })
  expect(survives(world, file(1))).toBe(false)
})
