import type { MeRow } from '../chat/ask.ts'
import { J, P, R, modeText } from '../chat/access-mode.ts'
import { ownColumns, pickColumns, shownColumns } from '../chat/columns.ts'
import type { Json, UserCard } from '../chat/command.ts'
import type { ListPart } from '../chat/outcome.ts'
import type { RowTimes } from '../chat/read-marks.ts'
import { clientTopicName, kindOf, otherUser } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AskEntity, Cards } from './cards.ts'
import type { Distance } from './distance.ts'
import type { ListRows } from './list-rows.ts'
import { rowOfMember } from './lost-changes.ts'

/** Times that are asked for at the same time: of near nodes, and at most. */
const timesAtOnce = 128
const maxTimesAtOnce = 1_024

/** The place of a topic without news. Before the others, such topics could fill every page. */
const last = Number.MAX_SAFE_INTEGER

type Item = ListPart['topics'][number]
/** What the user knows already, and whether others are shown to be online. */
type Sight = { readonly ims: number | undefined; readonly hidden: boolean }

export interface MeListDeps {
  /** Hears what the row of each topic says about who is online. */
  readonly shown?: (topic: TopicName, isOnline: boolean) => void
  readonly uid: UserId
  /** As in {@link AskEntity}. */
  readonly payer: string
  readonly ask: AskEntity
  readonly cards: Cards
  readonly distance: Distance
}

/**
 * Makes the rows of `{get sub}` on `me` (protocol.md 2.15), a few at a time. The list comes from the
 * user's own partition, each row from its topic, and the public card of a p2p topic from the other
 * user. The chat with the newest message comes first. With `ims` the oldest change comes first, so that
 * a client that is cut off can continue from its last row. Gives undefined if some rows did not come
 * before the deadline; they are asked for again with the next step. `until`: the deadline for the first
 * rows, monotonic ms. If their order is not known by then, the list ends.
 */
export async function* meList(
  part: ListPart,
  deps: MeListDeps & { readonly rows: ListRows },
  until: number,
): AsyncGenerator<Json[] | undefined, void> {
  const { ims, hidden = false } = part
  const chosen = await inOrder(part, deps, until)
  if (chosen === undefined) return yield undefined
  // The list may not know yet that the user is back. So a topic that has left it is asked, too, if it is alone: as when it has told
  // an app something, and that fetches its row. Among others its row would stand at the time of the leaving, and upset the pages.
  const isAlone = part.topics.length === 1
  const fetch = (item: Item, deadline?: number) =>
    item.deleted === undefined || isAlone
      ? rowsOf(item, { ims, hidden }, deps, deadline)
      : Promise.resolve(rowsOfLeft(item, ims, deps.uid))
  yield* deps.rows.inSteps(deps.payer, chosen, fetch, until)
}

/** The topics to be listed, in order. Undefined if an owner did not answer in time. */
export async function inOrder(
  { topics, ims, limit, hidden = false }: ListPart,
  deps: MeListDeps,
  until: number,
): Promise<Item[] | undefined> {
  if (topics.length < 2) return topics.slice(0, limit)
  const found: { readonly item: Item; readonly at: number }[] = []
  const atOnce = Math.min(maxTimesAtOnce, timesAtOnce * deps.distance.spread)
  for (let from = 0; from < topics.length; from += atOnce) {
    const items = topics.slice(from, from + atOnce)
    const times = await Promise.all(
      items.map((item) => changeOf(item, { ims, hidden }, deps, until)),
    )
    for (const [i, item] of items.entries()) {
      const at = times[i]
      if (at === undefined) return undefined
      if (at !== null) found.push({ item, at })
    }
  }
  found.sort(ims === undefined ? (a, b) => b.at - a.at : (a, b) => a.at - b.at)
  // The next page begins behind the time of the last row, so no change of that ms may be left for it.
  const end = ims === undefined ? undefined : found[limit - 1]?.at
  return found
    .filter(({ at }, place) => place < limit || (at === end && at !== last))
    .map(({ item }) => item)
}

/** The time that gives the topic its place in the list. Null if the client knows the topic as it is. */
async function changeOf(
  { topic, deleted }: Item,
  { ims, hidden }: Sight,
  { uid, payer, ask }: MeListDeps,
  until: number | undefined,
): Promise<number | null | undefined> {
  if (deleted !== undefined) return ims !== undefined && deleted > ims ? deleted : null
  const isP2p = kindOf(topic) === 'p2p'
  const [own, peer] = await Promise.all([
    ask(topic, { kind: 'row-times', uid }, until, payer),
    ims !== undefined && isP2p
      ? ask(otherUser(topic, uid), { kind: 'row-times', uid }, until, payer)
      : null,
  ])
  if (own === undefined || peer === undefined) return undefined
  const times = own as RowTimes | null
  // The user has left, or the owner has version 0.1.0 and does not know this question. The row will tell.
  if (times === null) return ims === undefined ? 0 : last
  if (ims === undefined) return times.touched
  const at = Math.max(times.updated, times.touched, (peer as RowTimes | null)?.updated ?? 0)
  if (at > ims) return at
  return times.online && !hidden ? last : null
}

/** What the client must hear of one topic. Undefined if an owner did not answer in time. */
async function rowsOf(
  item: Item,
  { ims, hidden }: Sight,
  { uid, payer, ask, cards, shown }: MeListDeps,
  until: number | undefined,
): Promise<Json[] | undefined> {
  const { topic } = item
  const peer = kindOf(topic) === 'p2p' ? otherUser(topic, uid) : null
  const [answer, card] = await Promise.all([
    ask(topic, { kind: 'row', uid }, until, payer),
    peer === null ? null : cards.card(peer, payer, until),
  ])
  if (answer === undefined || card === undefined) return undefined
  const found = rowOfMember(answer)
  // If the user has just left, the list will soon say so, too.
  if (found === null) return rowsOfLeft(item, ims, uid)
  shown?.(topic, found.online)
  const me = hidden ? { ...found, online: false } : found
  const updated = Math.max(me.updated, card?.updated ?? 0)
  if (ims !== undefined && Math.max(updated, me.touched) <= ims) {
    return me.online ? [{ topic: clientTopicName(topic, uid, me.chan), online: true }] : []
  }
  const row = full(topic, me, card, updated, { ims, hidden }, uid)
  // Who has joined a channel as a member may have been its reader before, and the other way round.
  const { isChannel = false, chan = false, joined = 0 } = me
  const mayBeRenamed = isChannel && ims !== undefined && joined > ims
  return mayBeRenamed ? [goneRow(topic, uid, !chan, joined), row] : [row]
}

/** What the client must hear of a topic that has left the list. */
function rowsOfLeft({ topic, deleted }: Item, ims: number | undefined, uid: UserId): Json[] {
  if (deleted === undefined || ims === undefined || deleted <= ims) return []
  // The list does not say by which name the client knows a group. Apps pass over one that they do not know.
  const names = kindOf(topic) === 'grp' ? [false, true] : [false]
  return names.map((asChan) => goneRow(topic, uid, asChan, deleted))
}

function goneRow(topic: TopicName, uid: UserId, asChan: boolean, at: number): Json {
  return { topic: clientTopicName(topic, uid, asChan), deleted: at, updated: at }
}

function full(
  topic: TopicName,
  me: MeRow,
  card: UserCard | null,
  updated: number,
  { ims, hidden }: Sight,
  uid: UserId,
): Json {
  const mode = me.acs.want & me.acs.given
  const acs = { want: modeText(me.acs.want), given: modeText(me.acs.given), mode: modeText(mode) }
  const out: { [key: string]: Json } = {
    topic: clientTopicName(topic, uid, me.chan),
    updated,
    acs,
  }
  const face = card ?? me
  const fresh = ims === undefined || updated > ims
  if (fresh) Object.assign(out, pickColumns(face, shownColumns))
  if ((mode & J) === 0) return out // the topic is blocked, so the row holds nothing more
  Object.assign(out, pickColumns(me, ownColumns))
  if (me.online && (mode & P) !== 0) out['online'] = true
  if ((mode & (R | J)) === (R | J)) {
    for (const [key, value] of [
      ['touched', me.touched],
      ['seq', me.seq],
      ['clear', me.clear],
      ['read', me.read],
      ['recv', me.recv],
      ['mrrid', me.mrrid ?? 0],
    ] as const) {
      if (value > 0) out[key] = value
    }
  }
  if (me.subcnt !== undefined && me.subcnt > 0) out['subcnt'] = me.subcnt
  if (card?.seen !== undefined && !me.online && !hidden && me.isUnseen !== true)
    out['seen'] = { when: card.seen.when, ua: card.seen.ua }
  return out
}
