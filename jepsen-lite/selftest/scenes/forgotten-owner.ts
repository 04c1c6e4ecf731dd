import { healLinks } from '../../nemesis/nemesis.ts'
import { slowToNotice } from '../../nemesis/restart-in-stall.ts'
import type { Scene } from '../scene.ts'
import { Stuck, until } from '../stage.ts'
import type { Stage } from '../stage.ts'

/*
 * An owner is cut off, and others lead. A usual node notices that within a second, which a busy machine may
 * spend on something else. So this one is slow to notice.
 */

/** The others overwrite a register, and then the forgotten owner is asked for it. */
export const staleRead: Scene = {
  name: 'stale-read',
  needs: ['links', 'processes'],
  async play(stage) {
    const { owner, others } = stage
    await stage.restartWith(owner, slowToNotice)
    await stage.ownerLeads()
    const [here, there] = [stage.actor(owner, ['me']), stage.actor(others[0], ['me'])]
    let value = 0
    await until('the register is written', () => here.write(++value))
    await stage.allAgree()
    cutOff(stage)
    await until('the others have overwritten it', () => there.write(++value))
    // A read would wait behind a write that cannot commit, with or without a quorum.
    const { role, last, commit } = await until('the owner answers', () => stage.replica(owner))
    if (role !== 'leader' || last !== commit) throw new Stuck(`${owner} is not an idle leader`)
    await here.read()
  },
}

/**
 * The forgotten owner proposes a message, while somebody listens there. The others give its number, and the
 * next, to other messages. Then the old owner leads again, and numbers one more.
 */
export const lostProposal: Scene = {
  name: 'lost-proposal',
  needs: ['links', 'processes'],
  async play(stage) {
    const { world, owner, others, topic } = stage
    await stage.restartWith(owner, slowToNotice)
    await stage.ownerLeads()
    const [here, there] = [stage.actor(owner), stage.actor(others[0])]
    const listener = stage.actor(owner, [])
    await until('somebody listens', () => listener.listen(topic))
    await stage.store(here)
    await stage.allAgree()
    const before = await stage.ownerLeads()
    cutOff(stage)
    const lost = here.publish(topic)
    await until('the message is proposed', async () => {
      const now = await stage.replica(owner)
      return now?.term === before.term && now.last > before.last
    })
    await stage.store(there)
    await stage.store(there)
    healLinks(world)
    await stage.ownerLeads(before.term)
    await lost
    await stage.store(here)
  },
}

/** No connection breaks: the owner must not be told by its sockets. */
function cutOff({ world, owner, others }: Stage): void {
  for (const other of others)
    for (const link of [world.link(owner, other), world.link(other, owner)])
      link?.setFault({ kind: 'blackhole' })
}
