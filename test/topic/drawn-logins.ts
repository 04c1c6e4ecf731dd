import type { EntityRequest } from '../../src/chat/ask.ts'
import type { UserCard } from '../../src/chat/command.ts'
import type { Revocation } from '../../src/chat/outcome.ts'
import type { Hub } from '../../src/edge/hub.ts'
import type { Principal } from '../../src/edge/topics.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { pass, truthOf } from './drawn-links.ts'
import type { Move, Tell } from './drawn-links.ts'

/** A login whose account was read. It may begin much later, as when the check of its password waits. */
class Login implements Principal {
  readonly hub: Hub
  readonly sid: string
  readonly uid: UserId
  serial: number
  isLive = false

  constructor(hub: Hub, sid: string, { uid, serial }: UserCard) {
    this.hub = hub
    this.sid = sid
    this.uid = uid
    this.serial = serial
  }

  begin(): void {
    this.isLive = this.hub.loggedIn(this)
  }

  revoked({ by, closed, serial }: Revocation): void {
    if (by === this.sid && !closed) return void (this.serial = serial)
    this.isLive = false
    this.hub.forget(this.sid)
  }
}

/** A user logs in, is logged out or suspended, and changes the password. In the end just the valid logins live, and may act. */
export const logins: Tell = async ({ world, uids }, dice) => {
  const uid = uids[1]!
  const name = 'nam:basic:user1'
  const all: Login[] = []
  const waiting: Login[] = []
  let count = 0
  const logIn = async (node: number): Promise<void> => {
    const { hub, sockets } = world.node(node)
    const card = (await hub.ask(uid, { kind: 'card' })) as UserCard | undefined
    if (card?.state !== 'ok' || world.node(node).hub !== hub) return
    const login = new Login(hub, `login${count++}@${node}`, card)
    all.push(login)
    sockets.add(() => all.splice(all.indexOf(login), 1))
    if (dice.chance(50)) login.begin()
    else waiting.push(login)
  }

  const moves = (): Move[] => {
    const node = 1 + dice.below(3)
    const order = (what: string, ask: EntityRequest): Move => [
      `${what} at ${node}`,
      () => void world.node(node).hub.order(uid, ask),
    ]
    const read: Move = [`login at ${node}`, () => void logIn(node)]
    const allow = order('allow', { kind: 'set-state', state: 'ok' })
    const changes = all
      .filter(({ isLive }) => isLive)
      .slice(-2)
      .map(({ hub, sid: by, serial }): Move => [
        `${by} changes the password`,
        () => void hub.order(name, { kind: 'login-change', uid, secret: `${count++}`, by, serial }),
      ])
    return [
      read,
      read,
      read,
      allow,
      allow,
      ['a login begins', () => waiting.shift()?.begin()],
      order('log out', { kind: 'revoke', by: '' }),
      order('suspend', { kind: 'set-state', state: 'susp' }),
      ...changes,
    ]
  }

  const wrongs = async (): Promise<string[]> => {
    for (const login of waiting.splice(0)) login.begin()
    await pass(world, 4_500) // a node asks about new accounts, and then renews its lease
    const card = await truthOf<UserCard>(world, uid, { kind: 'card' })
    return all.flatMap(({ hub, sid, serial, isLive }) => {
      const isValid = card.state === 'ok' && serial === card.serial
      if (isLive !== isValid) return [`${sid} ${isLive ? 'lives on' : 'has ended'}`]
      return isLive && !hub.isSure(sid) ? [`${sid} has no lease`] : []
    })
  }

  const wrongsWhileCut = async (): Promise<string[]> => {
    for (const login of waiting.splice(0)) login.begin()
    await pass(world, 2 * world.leaseMs) // requests end, then the lease, and then another node is asked
    const asked = world.node(world.groupOf(uid).lead).hub.ask(uid, { kind: 'card' })
    await pass(world, 0)
    const { state, serial } = (await asked) as UserCard
    const voids = all.filter((it) => it.isLive && (state !== 'ok' || it.serial !== serial))
    return voids.map(({ sid }) => `${sid} lives on while a link is cut`)
  }
  return { entities: [uid, uid, name], moves, wrongs, wrongsWhileCut }
}
