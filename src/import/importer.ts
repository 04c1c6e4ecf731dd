import { ApiRefused, isKeyRefused, isLocalRefusal } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import type { Archive, Chat, Mentions, OldMessage } from './archive.ts'
import type { ImportProgress, KnownMessage, KnownPerson, KnownRoot } from './import-progress.ts'
import { ImportRefused } from './import-refused.ts'
import { ImportedFiles } from './imported-files.ts'
import type { FileOptions } from './imported-files.ts'
import { ImportedGroups } from './imported-groups.ts'
import { ImportedPeople } from './imported-people.ts'
import { ImportedReactions } from './imported-reactions.ts'
import type { MessagePlace } from './imported-reactions.ts'
import type { PeopleOptions } from './imported-people.ts'
import { mayQuote } from './quotes.ts'
import { RichTextWriter } from './rich-text.ts'
import { fateOf, RolledBack } from './rolled-back.ts'
import { someAtOnce } from '../limits.ts'
import { storedBefore, storedUnnoted } from './stored-before.ts'
import type { BroughtMessage, UnnotedMessage } from './stored-before.ts'

export interface ImportDeps {
  readonly archive: Archive
  readonly calls: Pick<ApiCalls, 'call'>
  readonly progress: ImportProgress
  readonly options: ImportOptions
  /** Called now and then with what is done. */
  shown(report: ImportReport): void
}

export interface ImportOptions extends PeopleOptions, FileOptions {
  /** `max-subscriber-count` of the cluster, if that is known. */
  readonly maxMembers?: number | undefined
}

export interface ImportReport {
  people: number
  chats: number
  messages: number
  reactions: number
  files: number
  /** How much of the messages was read, from 0 to 1. */
  done: number
  /** What could not be taken, by reason. */
  readonly leftOut: Map<string, number>
}

const peopleAtOnce = 16
const chatsAtOnce = 32
/** Reasons for what was left out. Above: counted together. */
const maxReasons = 100
/** Messages whose chat and time are told. Above: only the reason is. */
const maxNamed = 30
/** Characters of a message that an answer shows. */
const quotedLength = 80

/**
 * Brings an archive into a cluster, through the server's API. Everything that was done is remembered, so the same call goes on after
 * an interruption, and brings what is new in a later export.
 */
export class Importer {
  readonly #deps: ImportDeps
  readonly #api: Pick<ApiCalls, 'call'>
  readonly #archive: Archive
  readonly #report: ImportReport = {
    people: 0,
    chats: 0,
    messages: 0,
    reactions: 0,
    files: 0,
    done: 0,
    leftOut: new Map(),
  }
  readonly #people: ImportedPeople
  readonly #groups: ImportedGroups
  readonly #files: ImportedFiles
  readonly #reactions: ImportedReactions
  #named = 0

  constructor(deps: ImportDeps) {
    this.#deps = deps
    this.#api = deps.calls
    this.#archive = deps.archive
    const made = (): void => {
      this.#report.people++
      this.#shown()
    }
    this.#people = new ImportedPeople({ ...deps, made })
    this.#groups = new ImportedGroups({
      ...deps,
      people: this.#people,
      leaveOut: (why) => this.#leaveOut(why),
    })
    this.#files = new ImportedFiles({ ...deps, leaveOut: (why) => this.#leaveOut(why) })
    this.#reactions = new ImportedReactions({
      calls: deps.calls,
      people: this.#people,
      brought: (count) => void (this.#report.reactions += count),
      leaveOut: (why, count) => this.#leaveOut(why, count),
    })
  }

  /** Rejects if the cluster cannot be reached, or refuses something without which the rest makes no sense. */
  async run(): Promise<ImportReport> {
    const { people, chats, unread } = this.#archive
    this.#checkSizes()
    await this.#people.begin()
    await someAtOnce(chatsAtOnce, chats, (chat) => this.#checkKept(chat))
    for (const [why, count] of unread) this.#report.leftOut.set(why, count)
    await this.#deps.progress.knowSource(this.#archive)
    await someAtOnce(peopleAtOnce, people, (person) => this.#people.bring(person))
    const members = new Set(chats.flatMap((chat) => chat.members))
    await someAtOnce(peopleAtOnce, [...members], async (id) => {
      if (this.#people.find(id) === undefined) await this.#people.bringUnlisted(id)
    })
    await someAtOnce(chatsAtOnce, chats, async (chat, ended) => {
      try {
        await this.#bringChat(chat, ended)
      } catch (error) {
        // Somebody has deleted the group here, or suspended its owner.
        if (!isLocalRefusal(error)) throw error
        this.#leaveOut(`chat ${JSON.stringify(chat.name)}: ${error.message}`)
      }
    })
    await someAtOnce(peopleAtOnce, this.#people.deactivated(), (it) => this.#people.suspend(it))
    return this.#report
  }

  /** So far, also if the run has failed. */
  get leftOut(): ReadonlyMap<string, number> {
    return this.#report.leftOut
  }

  #checkSizes(): void {
    const { maxMembers = Infinity } = this.#deps.options
    const sizes = this.#archive.chats.map(({ name, members }) => ({ name, size: members.length }))
    const [largest] = sizes.toSorted((a, b) => b.size - a.size)
    // Those who have left are members, one at least, while their messages come.
    if (largest !== undefined && largest.size >= maxMembers)
      throw new GroupTooLarge(largest, maxMembers)
  }

  // --- chats ---

  /** What the progress calls the chat. */
  async #idOf({ id, kind, members, since = -Infinity }: Chat): Promise<string> {
    // A chat of two belongs to its accounts. With a new one it is another chat, and gets all messages.
    if (kind === 'two') return [id, ...this.#people.formerOf(members).toSorted()].join(' ')
    // A channel that begins behind the end of a group may only have its name. Its members must not read that group.
    for (let number = 1; ; number++) {
      const numbered = number === 1 ? id : `${id} #${number}`
      const { upTo } = await this.#deps.progress.chat(numbered)
      if (upTo === undefined || upTo.at >= since) return numbered
    }
  }

  /** What the progress knows is not brought again, so it must not be ahead of the cluster. */
  async #checkKept(chat: Chat): Promise<void> {
    const { progress } = this.#deps
    const id = await this.#idOf(chat)
    const { topic } = await progress.chat(id)
    const seq = await progress.lastSeq(id)
    if (topic === undefined || seq === 0) return
    const reader = chat.kind === 'two' ? this.#people.find(chat.members[0] ?? '') : undefined
    const fate = await fateOf(this.#api, topic, seq, reader?.uid)
    const name = JSON.stringify(chat.name)
    if (fate === 'lost') throw new RolledBack(`the latest messages of ${name}`)
    // Of a group that is told when its turn comes.
    if (fate === 'no-topic' && chat.kind === 'two') {
      this.#leaveOut(
        `chat ${name} of an earlier run: it was deleted here, or a restore has lost it`,
      )
    }
  }

  async #bringChat(old: Chat, ended: AbortSignal): Promise<void> {
    const { progress } = this.#deps
    const chat = { ...old, id: await this.#idOf(old) }
    const { topic: group, guests } = chat.kind === 'group' ? await this.#groups.bring(chat) : {}
    let { upTo: end, topic = group } = await progress.chat(chat.id)
    let firstNew = Infinity
    for await (const message of this.#archive.messages(old)) {
      ended.throwIfAborted()
      const { id, at } = message
      // Its time says nothing of that: the reader may give it another one in a later export.
      const known = await progress.message(chat.id, id)
      if (known !== undefined) {
        if (topic !== undefined) await this.#bringNews(chat, { topic, guests }, message, known)
        continue
      }
      if (end !== undefined && at < end.at) {
        this.#leaveOut('messages that are older than those of an earlier run')
        continue
      }
      const author = await this.#people.bringUnlisted(message.from, message.fromName)
      const refusal = await guests?.let(author.uid)
      if (refusal !== undefined) {
        this.#leaveOut(`messages: ${refusal.message}`)
        continue
      }
      if (group !== undefined) await this.#groups.reopen(chat, group)
      const place = await this.#bringMessage(chat, group, message, author, firstNew)
      if (place === undefined) continue // the next run tries again, unless a newer one is taken
      topic ??= place.topic
      firstNew = Math.min(firstNew, place.seq)
      const reacted = await this.#reactions.bring({ ...place, guests }, message)
      end = { at }
      const stored = { seq: place.seq, ...(reacted && { reacted }) }
      await progress.knowMessage(chat.id, id, stored, { topic, upTo: end })
      this.#shown()
    }
    await guests?.leave()
    if (group !== undefined) await this.#groups[chat.isClosed ? 'close' : 'reopen'](chat, group)
    this.#report.chats++
    this.#shown()
  }

  /** What a later export says of a message that is here already: it has answers, or reactions. */
  async #bringNews(
    chat: Chat,
    place: Omit<MessagePlace, 'seq'>,
    message: OldMessage,
    { seq, reacted: before }: KnownMessage,
  ): Promise<void> {
    const { id, hasReplies } = message
    const { progress } = this.#deps
    if (hasReplies && (await progress.root(chat.id, id)) === undefined) {
      const author = await this.#people.bringUnlisted(message.from, message.fromName)
      const text = message.text(this.#mentions)
      await progress.knowRoot(chat.id, id, { seq, ...quoted(author, text) })
    }
    const reacted = await this.#reactions.bring({ ...place, seq }, message, before)
    if (reacted === undefined || reacted === before) return
    await progress.knowMessage(chat.id, id, { seq, reacted })
    this.#shown()
  }

  // --- messages ---

  /** `firstNew`: the number of the first message that this run has brought into the chat. */
  async #bringMessage(
    chat: Chat,
    group: string | undefined,
    message: OldMessage,
    author: KnownPerson,
    firstNew: number,
  ): Promise<BroughtMessage | undefined> {
    const { by, topic, isStranger } = this.#placeOf(chat, group, author, message)
    const sent = { chat: chat.id, topic, from: by.uid, at: message.at }
    const text = message.text(this.#mentions)
    const { root, reply } = await this.#threadOf(chat, message)
    const to = new RichTextWriter()
    const reader = group === undefined ? by.uid : undefined
    if (root && (root.seq >= firstNew || (await mayQuote(this.#api, root, topic, reader)))) {
      to.styled('QQ', () => to.mention(root.uid, root.name).text(`\n${root.text}`))
    }
    if (isStranger) to.styled('ST', () => to.text(author.name)).text('\n')
    to.add(text)
    if (to.isEmpty && message.files.length === 0) {
      this.#leaveOut('messages without text')
      return undefined
    }
    try {
      // Messages of a chat go one by one, so only the first of this run can have been under way in the last.
      const found = firstNew === Infinity ? await this.#findUnnoted(message, sent) : undefined
      const stored = found ?? (await this.#send(chat, message, sent, to, reply))
      this.#report.messages++
      if (message.hasReplies) {
        const { seq } = stored
        await this.#deps.progress.knowRoot(chat.id, message.id, { seq, ...quoted(author, text) })
      }
      return stored
    } catch (error) {
      if (!(error instanceof ApiRefused) || isKeyRefused(error)) throw error
      this.#leaveOutOf(chat, message, `messages: ${error.message}`)
      return undefined
    }
  }

  /** It has its files. To upload them again would take quota, and could fail. */
  async #findUnnoted(
    { files }: OldMessage,
    sent: UnnotedMessage,
  ): Promise<BroughtMessage | undefined> {
    const found = await storedUnnoted(this.#deps, sent)
    if (found === undefined) return undefined
    this.#report.files += found.files
    const lacking = files.length - found.files
    if (lacking > 0) this.#leaveOut('files: the run before went on without them', lacking)
    return found
  }

  /** With its files. `to` has the rest of it. */
  async #send(
    chat: Chat,
    message: OldMessage,
    sent: UnnotedMessage,
    to: RichTextWriter,
    reply: object | undefined,
  ): Promise<BroughtMessage> {
    const { from, topic, at } = sent
    const attachments = await this.#files.bring(message.files, from, to)
    const ts = new Date(at).toISOString()
    const send = (written: RichTextWriter, attempt = ''): Promise<BroughtMessage> => {
      const { content, head } = written.done()
      const json = { from, content, head: { ...head, ...reply }, attachments, ts }
      const key = this.#key(`${chat.id} ${message.id}${attempt}`)
      return this.#api
        .call<BroughtMessage>('POST', `/v1/topics/${topic}/messages`, { json, key })
        .catch((error: unknown) => storedBefore(this.#deps, sent, error))
    }
    const stored = await send(to).catch(async (error: unknown) => {
      if (!(error instanceof ApiRefused) || error.status !== 413) throw error
      const plain = await send(to.withoutFormats(), ' plain')
      this.#leaveOutOf(chat, message, 'formats and links of large messages')
      return plain
    })
    this.#report.files += attachments.length
    return stored
  }

  /** An export of some days may lack a message that had no answers in an earlier one. Then only its number is known. */
  async #threadOf(
    { id }: Chat,
    { replyTo }: OldMessage,
  ): Promise<{ readonly root?: KnownRoot | undefined; readonly reply?: { reply: string } }> {
    if (replyTo === undefined) return {}
    const { progress } = this.#deps
    const root = await progress.root(id, replyTo)
    const known = root ?? (await progress.message(id, replyTo))
    return known === undefined ? {} : { root, reply: { reply: `:${known.seq}` } }
  }

  /** Who writes it, and where. A program may have written into a chat of two, which only these two can do here. */
  #placeOf(
    { members }: Chat,
    group: string | undefined,
    author: KnownPerson,
    { onBehalfOf }: OldMessage,
  ): { readonly by: KnownPerson; readonly topic: string; readonly isStranger: boolean } {
    if (group !== undefined) return { by: author, topic: group, isStranger: false }
    const both = members.flatMap((id) => this.#people.find(id) ?? [])
    const isStranger = !both.some(({ uid }) => uid === author.uid)
    const standIn = members.find((id) => id === onBehalfOf) ?? members[0] ?? ''
    const by = isStranger ? (this.#people.find(standIn) as KnownPerson) : author
    return { by, topic: both.find(({ uid }) => uid !== by.uid)?.uid ?? 'slf', isStranger }
  }

  readonly #mentions: Mentions = (id) => this.#people.find(id)

  // --- what people see ---

  #leaveOut(reason: string, count = 1): void {
    const { leftOut } = this.#report
    const why = leftOut.has(reason) || leftOut.size < maxReasons ? reason : 'for other reasons'
    leftOut.set(why, (leftOut.get(why) ?? 0) + count)
  }

  #leaveOutOf({ name }: Chat, { at }: OldMessage, reason: string): void {
    const place = ` (${new Date(at).toISOString()} in ${JSON.stringify(name)})`
    this.#leaveOut(this.#named++ < maxNamed ? reason + place : reason)
  }

  #shown(): void {
    this.#report.done = this.#archive.done()
    this.#deps.shown(this.#report)
  }

  #key(what: string): string {
    return `${this.#archive.system} ${what}`
  }
}

/** What answers show of a message. */
function quoted({ uid, name }: KnownPerson, text: RichTextWriter): Omit<KnownRoot, 'seq'> {
  return { uid, name, text: text.beginning(quotedLength) }
}

/** A group of the archive has more members than one may have here. */
export class GroupTooLarge extends ImportRefused {
  constructor({ name, size }: { readonly name: string; readonly size: number }, most: number) {
    super(
      `${name} has ${size} members, and a group here at most ${most}. Set max-subscriber-count to ${size + 100} for the cluster, restart its nodes, and try again`,
    )
  }
}
