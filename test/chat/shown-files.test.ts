import { describe, expect, test } from 'vitest'
import type { FoundFile } from '../../src/chat/ask.ts'
import { shownFiles } from '../../src/chat/shown-files.ts'
import { tables } from '../../src/chat/tables.ts'
import { fileUrl } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { file, survives, upload } from './uploads.ts'
import { anna, ben, codes, people, pub, team } from './world.ts'
import type { World } from './world.ts'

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

  test.for([
    ['restore-topic', team, anna, true],
    ['restore-topic', team, ben, false],
    ['restore-account', anna, anna, true],
    ['restore-account', ben, ben, false],
  ] as const)('that come back by %s of %s, set by %s, are public as before: %s', (row) => {
    const [kind, name, uid, isPublic] = row
    const world = people()
    upload(world, file(1))
    world.run(
      uid,
      name,
      name === team ? { kind: 'sub', create: 'grp', desc } : { kind: 'set', desc },
    )
    const rows = [...world.rows.get(name)!.values()].filter((it) => it.table < tables.messages)
    world.ask(name, { kind: name === team ? 'close-topic' : 'close', admin })
    expect(isShown(world, file(1))).toBe(false)
    expect(world.ask(name, { kind, rows, claimed: [], admin })).toBe('ok')
    expect([isShown(world, file(1)), survives(world, file(1))]).toEqual([isPublic, true])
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
