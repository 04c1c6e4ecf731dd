import { expect, test } from 'vitest'
import { grpTopic } from '../../src/ids/topic-name.ts'
import type { Grace } from '../../src/owner/grace.ts'
import { OnlineNotices } from '../../src/owner/online-notices.ts'
import { Presence } from '../../src/owner/presence.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { uid } from './proxy-world.ts'

test('a group remembers that somebody has no P only while they are here', () => {
  const presence = new Presence()
  const notices = new OnlineNotices(
    { name: grpTopic(1, 2), presence, publish() {} },
    { timers: new VirtualTime(), graceMs: 0, grace: {} as Grace },
  )
  for (let visit = 0; visit < 2; visit++) {
    expect(notices.learn(uid, 0)).toBe(false)
    presence.watch(2, [uid, ''])
    expect([notices.learn(uid, 0), notices.learn(uid, 0)]).toEqual([true, false])
    presence.unwatch(2, uid)
    notices.left(uid)
  }
})
