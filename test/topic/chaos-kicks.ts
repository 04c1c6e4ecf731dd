import type { Command, SetSub } from '../../src/chat/command.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { heavyPadding } from './chaos-bounds.ts'
import type { ChaosClient } from './chaos-client.ts'
import { deleteSome, send } from './chaos-publishes.ts'
import type { ChaosRun } from './chaos-run.ts'
import type { Dice } from './chaos-time.ts'

/** The first user owns all groups: one of his sessions, one of them, and somebody else. */
function ownersTurn(
  run: ChaosRun,
  dice: Dice,
): readonly [owner: ChaosClient, topic: TopicName, user: UserId] | undefined {
  const owners = run.living.filter((c) => c.uid === run.uids[0])
  const topic = dice.pick(run.groups)
  const owner = owners.find((c) => c.stay(topic) !== undefined)
  const user = run.uids[1 + dice.below(run.uids.length - 1)]
  return owner === undefined || user === undefined ? undefined : [owner, topic, user]
}

function change(run: ChaosRun, owner: ChaosClient, topic: TopicName, command: Command): void {
  run.truth.leavers.add(`${subjectOf(command)} ${topic}`)
  owner.send(topic, command)
}

/** To write and see who is there, and not to read. */
const unread = 'JWP'

/** Takes the right to read from somebody for a while. Perhaps nobody on his node reads the group then. */
export function takeReading(run: ChaosRun, dice: Dice): void {
  const turn = ownersTurn(run, dice)
  if (turn === undefined) return
  const [owner, topic, user] = turn
  change(run, owner, topic, { kind: 'set', sub: { user, mode: unread } })
  run.world.time.after(200 + dice.below(2_000), () => {
    if (owner.lives) change(run, owner, topic, { kind: 'set', sub: { user, mode: 'JRWPS' } })
  })
}

function subjectOf(command: Command): UserId {
  const user = command.kind === 'set' ? command.sub?.user : (command as { user?: UserId }).user
  return user as UserId
}

/** He takes others out, bans them, lets them in again. */
export function manage(run: ChaosRun, dice: Dice): void {
  const turn = ownersTurn(run, dice)
  if (turn === undefined) return
  const [owner, topic, user] = turn
  const sub: SetSub[] = [{ user }, { user, mode: dice.pick(['JRWPS', 'JRP', 'JRWPS', 'N']) }]
  const command: Command =
    dice.below(3) === 0
      ? { kind: 'del', what: 'sub', user, hard: false }
      : { kind: 'set', sub: dice.pick(sub) }
  change(run, owner, topic, command)
}

/**
 * Takes somebody out who is just doing something there, all the time, so that some of it is
 * evaluated right behind that. What his node hears of it may then be the last it hears.
 */
export function kickInTheMiddle(run: ChaosRun, dice: Dice): void {
  const turn = ownersTurn(run, dice)
  if (turn === undefined) return
  const [owner, topic, user] = turn
  const his = run.living.filter((c) => c.uid === user && c.stay(topic) !== undefined)
  const something: Command[] = [
    { kind: 'get', query: { what: ['desc', 'sub'] } },
    { kind: 'set', desc: { private: 'x' } },
    { kind: 'get', query: { what: ['desc'] } },
  ]
  for (const client of his) {
    for (let i = 0; i < 6; i++) {
      const command = dice.pick(something)
      run.world.time.after(i, () => {
        if (client.lives) client.send(topic, command)
      })
    }
  }
  const ways: Command[] = [
    { kind: 'del', what: 'sub', user, hard: false },
    { kind: 'set', sub: { user, mode: 'N' } },
  ]
  change(run, owner, topic, dice.pick(ways))
  run.world.time.after(1_000 + dice.below(1_500), () => {
    if (owner.lives) change(run, owner, topic, { kind: 'set', sub: { user, mode: 'JRWPS' } })
  })
}

/** An owner takes rights from somebody, and the next owner gives them back. That user's node hears of it in the opposite order. */
export function overtake(run: ChaosRun, dice: Dice): void {
  const turn = ownersTurn(run, dice)
  if (turn === undefined) return
  const [owner, topic, user] = turn
  const { world } = run
  const group = world.groupOf(topic)
  const client = run.living.find(
    (c) => c.uid === user && c.node.index !== group.lead && c.stay(topic) !== undefined,
  )
  if (client === undefined) return
  const next = dice.pick(world.living.filter(({ index }) => index !== group.lead)).index
  run.note(`clog ${group.lead} ${client.node.index}, then elect ${next} for ${group.id}`)
  world.links.clog(group.lead, client.node.index, 500 + dice.below(1_500))
  change(run, owner, topic, { kind: 'set', sub: { user, mode: dice.pick([unread, 'N']) } })
  world.time.after(100, () => group.elect(next))
  world.time.after(200, () => {
    if (owner.lives) change(run, owner, topic, { kind: 'set', sub: { user, mode: 'JRWPS' } })
  })
  world.time.after(400, () => {
    if (client.lives) client.send(topic, { kind: 'sub', get: { what: ['desc'] } })
  })
}

/** A node misses a message and waits long for it. Meanwhile more messages, deletions and changes of rights gather there. */
export function pileUp(run: ChaosRun, dice: Dice): void {
  const turn = ownersTurn(run, dice)
  if (turn === undefined) return
  const [owner, topic, user] = turn
  const { world } = run
  const group = world.groupOf(topic)
  const client = run.living.find((c) => c.uid === user && c.node.index !== group.lead)
  if (client === undefined) return
  run.note(`pile up ${topic} at ${client.node.index}`)
  group.readLag = 100 + dice.below(500)
  world.time.after(600, () => (group.readLag = 0))
  world.links.break(group.lead, client.node.index)
  const isHeavy = dice.chance(60)
  const body = (): string => (isHeavy ? run.body(false) + heavyPadding : run.body())
  const write = (): void => send(run, owner, topic, body(), '', 0, false)
  const give = (mode: string) => () =>
    change(run, owner, topic, { kind: 'set', sub: { user, mode } })
  const moves = [write, write, write, write, write, write, write, write]
  moves.push(give(dice.pick([unread, 'N'])), give('JRWPS'))
  moves.push(() => deleteSome(run, dice, dice.pick([owner, client]), topic))
  moves.push(() => client.send(topic, { kind: 'sub', get: { what: ['desc'] } }))
  write()
  for (let at = 0; at < 600; at += 1 + dice.below(50))
    world.time.after(at, () => owner.lives && client.lives && dice.pick(moves)())
}
