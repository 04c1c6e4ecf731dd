import { expect, onTestFinished, test } from 'vitest'
import { auditName } from '../../src/chat/audit.ts'
import type { AuditEntry } from '../../src/chat/audit.ts'
import { RawClient } from '../e2e/raw-client.ts'
import { LiveWorld } from './live-world.ts'

test('the audit log tells of an administrator who deletes what another has scheduled', async () => {
  const live = await LiveWorld.open(1)
  onTestFinished(() => live.close())
  const [ann, kim] = [await live.client('ann'), await live.root('kim')]
  await ann.subscribe('slf')
  const tomorrow = new Date(Date.now() + 86_400_000)
  const [one, two] = [
    await ann.schedule('slf', 'one', tomorrow),
    await ann.schedule('slf', 'two', tomorrow),
  ]
  expect(await ann.cancelScheduled('slf', one.id!)).toMatchObject({ kind: 'ok' })

  const root = await RawClient.connect(live.addresses[0]!)
  await root.must({ login: { scheme: 'basic', secret: btoa('kim:secret12') } })
  const extra = { obo: ann.user, scheduled: two.id }
  const remove = async () =>
    (await root.ask({ del: { topic: 'slf', what: 'scheduled' }, extra })).code
  expect([await remove(), await remove()]).toEqual([200, 404])

  const list = { kind: 'audit-list', skip: 0, limit: 9 } as const
  const entries = (await live.world.node(1).hub.ask(auditName(Date.now()), list)) as AuditEntry[]
  expect(entries.filter(({ what }) => what === 'delete scheduled')).toMatchObject([
    { by: kim.user, detail: `as ${ann.user}` },
  ])
})

test('an owner that knows a login to be revoked neither deletes nor lists anything for it', async () => {
  const live = await LiveWorld.open(2)
  onTestFinished(() => live.close())
  const ann = await live.client('ann', { addresses: [live.addresses[1]!] })
  await ann.subscribe('slf')
  const { id } = await ann.schedule('slf', 'one', new Date(Date.now() + 86_400_000))
  live.world.node(1).hub.isRevoked = (uid, serial) => uid === ann.user && serial === 1
  expect(await ann.cancelScheduled('slf', id!)).toMatchObject({ code: 403 })
  expect(await ann.listScheduled('slf')).toMatchObject({ outcome: { code: 403 }, messages: [] })
  live.world.node(1).hub.isRevoked = () => false
  expect((await ann.listScheduled('slf')).messages).toHaveLength(1)
})
