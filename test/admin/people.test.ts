import { expect, test } from 'vitest'
import { People } from '../../src/admin/people.ts'
import type { PeopleDeps } from '../../src/admin/people.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'

test('a tag that anybody may set names no user', async () => {
  const eve = userIdFromBigInt(1_000n)
  // Eve has every tag, and no unique name.
  const order = async (_entity: string, { kind }: EntityRequest) =>
    kind === 'tag-find' ? [eve] : kind === 'set-level' ? true : null
  const people = new People({ topics: { order }, deliveries: {} } as unknown as PeopleDeps)
  const promote = (who: string) => people.setLevel(who, 'root', { admin: 'operator' })
  expect(await promote('shop:42')).toMatchObject({ ok: false, error: 'no-such-user' })
  for (const who of ['email:eve@example.com', 'tel:+4930123456', 'alias:evie', 'basic:eve'])
    expect(await promote(who), who).toMatchObject({ ok: true })
})
