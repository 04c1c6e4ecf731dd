import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { AttachedSessions } from '../../src/edge/attached-sessions.ts'
import type { Attachment } from '../../src/edge/attachment.ts'

const users = ['usrA', 'usrB', 'usrC']
const changes = fc.array(fc.tuple(fc.nat(60), fc.nat(2), fc.nat(3)), {
  minLength: 150,
  maxLength: 300,
})

test('the sessions of a user are those that are there, however many come and go', async () => {
  await fc.assert(
    fc.property(changes, fc.nat(150), (steps, looksAt) => {
      const sessions = new AttachedSessions()
      for (const [i, [sid, user, comes]] of steps.entries()) {
        if (comes > 0) sessions.set(`s${sid}`, { uid: users[user] } as unknown as Attachment)
        else sessions.delete(`s${sid}`)
        if (i < looksAt) continue
        for (const uid of users) {
          const own = [...sessions.values()].filter((it) => it.uid === uid)
          expect(new Set(sessions.ofUser(uid as never))).toEqual(new Set(own))
        }
      }
    }),
  )
})
