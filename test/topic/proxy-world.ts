import { grpTopic } from '../../src/ids/topic-name.ts'
import { parseUserId } from '../../src/ids/user-id.ts'
import { Attachment } from '../../src/edge/attachment.ts'
import { LargeEvents } from '../../src/edge/large-events.ts'
import { MemoryShare } from '../../src/limits.ts'
import { ProxyTopic } from '../../src/edge/proxy-topic.ts'
import type { Principal } from '../../src/edge/topics.ts'

export const uid = parseUserId('usrFYHpffQQIhE')!

const principal: Principal = { sid: '', uid, serial: 1, revoked() {} }

/** A session that reads at once. */
export const quick = {
  principal,
  level: 'auth',
  userAgent: '',
  isSlow: false,
  knowsNotices: false,
  hasEnded: false,
  isBackground: false,
  keep() {},
} as const

/** A proxy by itself: what it asked for, and what its sessions got. `mode`: the rights of the user. */
export function proxyWorld(mode = 0x0f) {
  const asked: [number, number][] = []
  const got: any[] = []
  const proxy = new ProxyTopic(grpTopic(1, 2), 1, {
    backlogs: new LargeEvents(new MemoryShare(Infinity, { set() {} })),
    translated: new Set(),
    now: () => 0,
    meSessions: () => [],
    isAttached: () => false,
    doubt() {},
    behind() {},
    catchUp: (_topic, low, high) => void asked.push([low, high]),
    numbersOnly() {},
    unlisted() {},
    listChanged() {},
    agentChanged() {},
    ownRights() {},
    seesOthers: () => true,
    evicted() {},
    idle() {},
  })
  const session = (sid: string): Attachment => {
    const deliver = ({ json }: { json: string }): boolean => got.push(JSON.parse(json)) > 0
    const attachment = new Attachment({ ...quick, sid, uid, deliver }, false)
    proxy.sessions.set(sid, attachment)
    return attachment
  }
  proxy.grant(1, uid, mode, mode, false)
  return { proxy, asked, got, session }
}
