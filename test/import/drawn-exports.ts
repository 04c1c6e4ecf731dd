import { Readable } from 'node:stream'
import { lacking } from '../../src/import/archive.ts'
import type { Archive, Chat, OldFile, OldMessage } from '../../src/import/archive.ts'
import { RichTextWriter } from '../../src/import/rich-text.ts'
import type { Dice } from '../topic/chaos-time.ts'

/** Two exports of one system. */
export interface Exports {
  /** It lacks the last messages. Eve is still active, and she and Dan are in the groups, and may own them. */
  readonly earlier: Archive
  readonly later: Archive
}

/** `word` is in all names. Eve has left the system. She and Dan have written in groups in which they are not any more. */
export function drawExports(dice: Dice, word: string): Exports {
  const ids = ['ann', 'ben', 'cat', 'dan', 'eve'].map((name) => `${name}_${word}`)
  const [ann = '', ben = '', cat = '', dan = '', eve = ''] = ids
  const people = ids.map((id) => ({ id, login: id, name: id, isActive: id !== eve }))
  const group = (name: string, isOpen: boolean): Chat => {
    const [id, members] = [`${name}_${word}`, [ann, ben, cat]]
    const roles = { owner: ann, admins: [ben], members }
    return { id, kind: 'group', name: id, isOpen, isClosed: dice.chance(30), ...roles }
  }
  const two = { kind: 'two', isOpen: false, isClosed: false, members: [ben, dan] } as const
  const chats = [group('open', true), group('private', false), { ...two, id: word, name: word }]
  const messages = new Map(
    chats.map(({ id, kind, members }) => [id, drawMessages(dice, kind === 'two' ? members : ids)]),
  )
  const archive = (all: readonly Chat[], count: number): Archive => ({
    system: 'slack',
    people,
    chats: all,
    unread: new Map(),
    async *messages({ id }) {
      yield* messages.get(id)!.slice(0, count)
    },
    done: () => 0,
    close: async () => {},
  })
  const before = (chat: Chat): Chat =>
    chat.kind === 'two'
      ? chat
      : { ...chat, members: [...chat.members, dan, eve], owner: dice.pick([ann, dan, eve]) }
  const active = people.map((person) => ({ ...person, isActive: true }))
  const earlier = { ...archive(chats.map(before), 2), people: active }
  return { earlier, later: archive(chats, Infinity) }
}

/** Some have the time of the one before, and some answer the first. */
function drawMessages(dice: Dice, authors: readonly string[]): OldMessage[] {
  let at = 1_600_000_000_000
  return Array.from({ length: 3 + dice.below(4) }, (_, i) => ({
    id: `m${i}`,
    from: dice.pick(authors),
    at: (at += dice.pick([0, 1_000])),
    text: () => new RichTextWriter().text(`old ${i}`),
    hasReplies: i === 0,
    ...(i > 0 && dice.chance(30) && { replyTo: 'm0' }),
    files: ['a', 'b'].filter(() => dice.chance(25)).map((it) => drawFile(dice, `${it}${i}`)),
    reactions: authors.filter(() => dice.chance(15)).map((from) => ({ from, name: 'tada' })),
  }))
}

/** Its content is its name, and can be read without a wait. */
function drawFile(dice: Dice, name: string): OldFile {
  const open = async (): Promise<Readable> => {
    const content = new Readable({ objectMode: true, read() {} })
    content.push(name)
    return content
  }
  return { name, type: 'text/plain', ...(dice.chance(20) ? lacking('gone') : { open }) }
}
