import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { ApiCalls } from '../../src/import/api-calls.ts'
import { ImportProgress } from '../../src/import/import-progress.ts'
import { api, bring, enters, folder, people, reads, say, withOwnNode } from './import-node.ts'

withOwnNode()

/** Ends a run when it makes something at this path: before the call is sent, or before its answer comes. */
const endingAt = (at: string, isMade: boolean) => (calls: ApiCalls) => {
  const call: ApiCalls['call'] = async (method, path, body) => {
    if (method !== 'POST' || path !== at) return calls.call(method, path, body)
    if (isMade) await calls.call(method, path, body)
    throw new Error('killed')
  }
  return { call }
}

const listed = async (what: 'users' | 'groups', text: string) =>
  (await api.get(`/v1/${what}?text=${text}`)).body[what]

test.for([true, false])(
  'a group that was under way is there once, also if the next export differs; made: %s',
  async (isMade) => {
    const name = `lunch${isMade}`
    const [ann, ben] = [`a${name}`, `b${name}`]
    const before = {
      'users.json': people(ann, ben),
      'channels.json': [{ id: name, name, creator: ann, members: [ann, ben] }],
    }
    await expect(bring(name, before, {}, endingAt('/v1/groups', isMade))).rejects.toThrow('killed')
    const here = await bring(name, {
      'users.json': people(ann, ben),
      'channels.json': [],
      'groups.json': [{ id: name, name, creator: ann, members: [ben] }],
      [`${name}/2021-01-01.json`]: [say(1, ben)],
    })
    expect(await listed('groups', name)).toMatchObject([{ topic: here[name], last: 1 }])
    const { body } = await api.get(`/v1/groups/${here[name]}`)
    expect(body).toMatchObject({ owner: here[ben], members: [here[ben]], tags: [] })
    expect(await enters(here[ann], here[name])).toBe(false)
  },
)

test.for(['the call', 'knowChat', 'knowPrivate'] as const)(
  'a channel that became private while its open group was under way keeps no outsider; ended at %s',
  async (at) => {
    const id = at.replace(' ', '')
    const [admin, member, stranger] = [`a${id}`, `m${id}`, `s${id}`]
    const users = [{ id: admin, name: admin, is_admin: true }, ...people(member, stranger)]
    // Its name makes no tag, and it has no members, so the admin owns it.
    const channel = { id, name: 'x' }
    const before = { 'users.json': users, 'channels.json': [{ ...channel, members: [] }] }
    if (at !== 'the call') {
      const spy = vi.spyOn(ImportProgress.prototype, at).mockRejectedValueOnce(new Error('killed'))
      onTestFinished(() => spy.mockRestore())
    }
    const meddle = at === 'the call' ? endingAt('/v1/groups', true) : undefined
    const known = await listed('groups', 'x')
    await expect(bring(id, before, {}, meddle)).rejects.toThrow('killed')
    const isNew = (it: { topic: string }) => !JSON.stringify(known).includes(it.topic)
    const { topic } = (await listed('groups', 'x')).find(isNew)
    expect(await enters(stranger.toLowerCase(), topic)).toBe(true)

    const here = await bring(id, {
      'users.json': users,
      'groups.json': [{ ...channel, members: [member] }],
      'x/2021-01-01.json': [say(1, member)],
    })
    expect(here[id]).toBe(topic)
    const readers = [admin, member, stranger].map((it) => reads(here[it], topic))
    expect(await Promise.all(readers)).toEqual([false, true, false])
    expect(await enters(here[stranger], topic)).toBe(false)
  },
)

test('a group that cannot be made as it was begun is made anew', async () => {
  const files = {
    'users.json': people('cid', 'dan'),
    'channels.json': [{ id: 'C1', name: 'anew', creator: 'cid', members: ['cid', 'dan'] }],
  }
  await expect(bring('anew', files, {}, endingAt('/v1/groups', false))).rejects.toThrow('killed')
  await api.post('/v1/users/cid/suspend', {})
  const here = await bring('anew', files)
  expect(await listed('groups', 'anew')).toMatchObject([{ owner: here['dan'] }])
})

test.for([
  { id: 'eve', before: {}, change: { real_name: 'Eve Married' } },
  { id: 'fay', before: {}, change: { name: 'married' } },
  { id: 'gus', before: { deleted: true }, change: { real_name: 'Gus Married' } },
])(
  'an account that was under way is there once, also if the next export differs: %o',
  async ({ id, before, change }) => {
    const files = (more = {}) => ({
      'users.json': [{ id, name: id, real_name: `Old ${id}`, ...before, ...more }],
      'channels.json': [],
    })
    await expect(bring(id, files(), {}, endingAt('/v1/users', true))).rejects.toThrow('killed')
    const [first] = await listed('users', `Old ${id}`)
    await bring(id, files(change))
    const progress = new ImportProgress(join(folder, id))
    await progress.open()
    onTestFinished(() => progress.close())
    const { uid, name, login } = (await progress.people()).get(id)!
    expect([uid, name, login]).toEqual([first.user, first.name, first.login])
  },
)

test('with the same logins, who has taken the name of somebody under way does not share their account', async () => {
  const files = (...users: object[]) => ({ 'users.json': users, 'channels.json': [] })
  const options = { sameLogins: true }
  const before = files({ id: 'U1', name: 'hal' })
  await expect(bring('hal', before, options, endingAt('/v1/users', true))).rejects.toThrow('killed')
  const here = await bring(
    'hal',
    files({ id: 'U1', name: 'ida' }, { id: 'U2', name: 'hal' }),
    options,
  )
  expect(here['U1']).not.toBe(here['U2'])
})

test('attempts that come late lose no message, keep no former member, and open no archived group', async () => {
  const [owner, member, former] = ['lateowner', 'latemember', 'lateformer']
  const files = (members: string[], ...messages: object[]) => ({
    'users.json': people(owner, member, former),
    'channels.json': [{ id: 'late', name: 'late', creator: owner, members, is_archived: true }],
    'late/2021-01-01.json': messages,
  })
  await bring('late', files([owner, member, former], say(1, owner)))
  // A removal comes once more before the next message, and the other changes behind the last one.
  const late = (calls: ApiCalls) => {
    const attempts: Record<string, (() => Promise<unknown>)[]> = { PUT: [], DELETE: [] }
    const call: ApiCalls['call'] = async (method, path, body) => {
      if (method === 'POST') for (const it of attempts['DELETE']!) await it()
      const answer = await calls.call<never>(method, path, body)
      attempts[method]?.unshift(() => calls.call(method, path, body))
      if (isDeepStrictEqual(body?.json, { who: 'admins' }))
        for (const it of attempts['PUT']!) await it()
      return answer
    }
    return { call }
  }
  const here = await bring('late', files([owner, member], say(1, owner), say(2, former)), {}, late)
  const { body } = await api.get(`/v1/groups/${here['late']}`)
  expect.soft(body.last).toBe(2)
  expect.soft(new Set(body.members)).toEqual(new Set([here[owner], here[member]]))
  const message = { from: here[member], content: 'hello' }
  expect((await api.post(`/v1/topics/${here['late']}/messages`, message)).status).toBe(403)
})
