import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { FoundFile } from '../../src/chat/ask.ts'
import { maxReleased, maxReleasedSpans } from '../../src/chat/attachments.ts'
import { auditName } from '../../src/chat/audit.ts'
import { maxComingMs, usageOf, usageOfAll } from '../../src/chat/file-manifest.ts'
import { fromJsonRow, jsonRow } from '../../src/chat/row-bytes.ts'
import { fileIdFromBytes, fileUrl } from '../../src/ids/file-id.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { facts, file, graceMs, survives, upload } from './uploads.ts'
import { anna, ben, chat, codes, people, pub, team } from './world.ts'
import type { World } from './world.ts'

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

  test('has its whole grace time, however long it took to store the bytes', () => {
    const world = people()
    world.ask(file(1), { kind: 'file-begin', uid: anna })
    world.now += 60_000
    world.ask(file(1), { kind: 'file-commit', file: facts })
    world.now += graceMs
    expect(world.ask(file(1), { kind: 'file-sweep', graceMs })).toBe(false)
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

test('a file that is deleted while it is uploaded does not come, and counts for nobody', () => {
  const world = people()
  const id = file(1)
  world.ask(id, { kind: 'file-begin', uid: anna })
  expect(world.ask(id, { kind: 'file-delete', admin: 'kim' })).toEqual({ uid: anna, changed: true })
  const facts = { size: 1, type: 'a/b', hash: 'ff', at: 1 }
  expect(world.ask(id, { kind: 'file-commit', file: facts })).toBe('gone')
  expect(world.ask(usageOf(anna), { kind: 'file-usage' })).toEqual({ files: 0, bytes: 0 })
})

test('a deleted file that an older version has restored can be deleted again', () => {
  const world = people()
  const id = file(1)
  upload(world, id)
  const rows = world.rows.get(id)!
  for (const [key, row] of rows) {
    const manifest = fromJsonRow(row.value) as object
    rows.set(key, { ...row, value: jsonRow({ ...manifest, isTakenDown: true }) })
  }
  world.open(id)
  const order = { kind: 'file-delete', admin: 'operator kim' } as const
  expect(world.ask(id, order)).toEqual({ uid: anna, changed: true })
  expect(world.ask(usageOf(anna), { kind: 'file-usage' })).toEqual({ files: 0, bytes: 0 })
})

test('references are what is there, whatever is done', async () => {
  const act = fc.oneof(
    fc.record({ files: fc.uniqueArray(fc.integer({ min: 1, max: 3 }), { maxLength: 2 }) }),
    fc.record({ low: fc.integer({ min: 1, max: 90 }), count: fc.integer({ min: 1, max: 70 }) }),
  )
  await fc.assert(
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
