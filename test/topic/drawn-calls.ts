import type { CallEvent } from '../../src/chat/event.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { App, pass, truthOf } from './drawn-links.ts'
import type { Move, Tell } from './drawn-links.ts'

const head = '{"webrtc":"started"}'
const invite = {
  kind: 'pub',
  producer: '',
  n: 0,
  hash: 1,
  head,
  content: '"call"',
  noecho: false,
} as const

class Phone extends App {
  /** The latest invitation that it has got. */
  seq = 0
  /** Calls of which it was told that they are accepted, once for each time. */
  readonly accepted: string[] = []

  protected override take({ data }: any): void {
    if (data?.head.webrtc === 'started') this.seq = Math.max(this.seq, data.seq)
    if (data?.head.webrtc === 'accepted') this.accepted.push(data.head.replace)
  }
}

/** Ann calls Ben, who has two phones. No call is accepted twice, and in the end none goes on without one of its sessions. */
export const calls: Tell = async ({ world, uids, clients }, dice) => {
  const [ann, ben] = [uids[0]!, uids[1]!]
  const chat = p2pName(ann, ben)
  await clients[0]!.sub(chat)
  for (const client of clients) client.gone()
  let count = 0
  const begin = (uid: UserId): Phone => {
    const phone = new Phone(
      world,
      1 + dice.below(3),
      uid,
      `${uid === ann ? 'ann' : 'ben'}${count++}`,
    )
    phone.request(meTopic(uid), { kind: 'sub' })
    return phone
  }
  const phones = [ann, ben, ben].map(begin)
  let parties: CallEvent['parties'] = []
  for (const { topics } of world.nodes)
    topics.overhearers.push((_name, event) => event.kind === 'call' && (parties = event.parties))
  await pass(world, 0)

  const moves = (): Move[] => {
    const at = dice.below(phones.length)
    const phone = phones[at]!
    const { sid, uid, seq } = phone
    const note = (event: string): Move => [
      `${sid} ${event}`,
      () => phone.send(chat, { kind: 'note', what: 'call', seq, event }),
    ]
    const talk: Move =
      uid === ann ? [`${sid} calls`, () => phone.send(chat, invite)] : note('accept')
    const enter: Move = [`${sid} enters`, () => phone.request(chat, { kind: 'sub' })]
    const end: Move = [`${sid} ends`, () => [phone.gone(), (phones[at] = begin(uid))]]
    if (phone.hasEnded) return [end]
    if (!phone.isIn(chat)) return [enter, enter, enter, talk]
    const leave: Move = [`${sid} leaves`, () => phone.leave(chat)]
    return [talk, talk, talk, talk, talk, note('hang-up'), leave, end]
  }

  const wrongs = async (): Promise<string[]> => {
    // If nobody listens, the owner looks at a call only when somebody comes (docs/internals/owner.md).
    if (!phones.some((it) => it.isIn(chat) || it.isIn(meTopic(it.uid)))) {
      phones[0]!.gone()
      phones[0] = begin(ann)
      await pass(world, 100)
    }
    parties = []
    await truthOf(world, chat, { kind: 'row', uid: ann }) // the topic reminds its owner of a call
    const gone = parties.filter(({ sid }) => !phones.some((it) => it.sid === sid && it.isIn(chat)))
    const twice = phones.filter(({ accepted }) => new Set(accepted).size < accepted.length)
    return [
      ...gone.map(({ sid }) => `the call goes on without ${sid}`),
      ...twice.map(({ sid }) => `${sid} saw a call accepted twice`),
    ]
  }
  return { entities: [chat], moves, wrongs }
}
