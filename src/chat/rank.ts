import type { TopicName } from '../ids/topic-name.ts'
import type { SearchQuery, SearchTerm } from './search-query.ts'

/**
 * What a tag counts by its prefix. Others count 1 (protocol.md 8.8). One word may find an address, a login and an alias of
 * three users. So a login outweighs an alias with all the words of a query, and a proved address outweighs all of that.
 */
const weights: ReadonlyMap<string, number> = new Map([
  ['alias:', 20],
  ['basic:', 100],
  ['email:', 200],
  ['tel:', 200],
])

/** A user or group that a search has found, with the tags that matched. */
export interface Hit {
  readonly topic: TopicName
  readonly matched: readonly string[]
}

/**
 * Finds who has the tags that the query asks for, in no order. `carriers`: for each tag of the
 * query, who has it. Nobody has a missing tag.
 */
export function findHits(
  query: SearchQuery,
  carriers: ReadonlyMap<string, readonly TopicName[]>,
): Hit[] {
  const matched = new Map<TopicName, string[]>()
  const required = new Map<TopicName, number>()
  const collect = (term: SearchTerm, counts: boolean): void => {
    const found = new Set<TopicName>()
    for (const tag of term) {
      for (const topic of carriers.get(tag) ?? []) {
        const tags = matched.get(topic)
        if (tags === undefined) matched.set(topic, [tag])
        else if (!tags.includes(tag)) tags.push(tag)
        found.add(topic)
      }
    }
    if (counts) for (const topic of found) required.set(topic, (required.get(topic) ?? 0) + 1)
  }
  for (const term of query.and) collect(term, true)
  for (const term of query.or) collect(term, false)
  const hits: Hit[] = []
  for (const [topic, tags] of matched) {
    if ((required.get(topic) ?? 0) === query.and.length) hits.push({ topic, matched: tags })
  }
  return hits
}

/** Whether somebody is a hit who has just these of the query's tags. */
export function isHit({ and }: SearchQuery, tags: readonly string[]): boolean {
  return tags.length > 0 && and.every((term) => term.some((tag) => tags.includes(tag)))
}

/** At most `most` of those who may be hits, the carriers of the rarest tags first. */
export function candidates(
  { and, or }: SearchQuery,
  carriers: ReadonlyMap<string, readonly TopicName[]>,
  most: number,
): TopicName[] {
  const lists = (and.length > 0 ? and : or).flat().map((tag) => carriers.get(tag) ?? [])
  const found = new Set<TopicName>()
  for (const list of lists.sort((a, b) => a.length - b.length)) {
    for (const topic of list) if (found.add(topic).size >= most) return [...found]
  }
  return [...found]
}

/** Sorts the best first: by the tags that matched, then by the number of members, then by name. */
export function rankHits<T extends Hit & { readonly subcnt?: number | undefined }>(
  hits: readonly T[],
): T[] {
  const weighed = hits.map((hit) => [hit, weight(hit)] as const)
  weighed.sort(
    ([a, weightOfA], [b, weightOfB]) =>
      weightOfB - weightOfA ||
      (b.subcnt ?? 0) - (a.subcnt ?? 0) ||
      (a.topic < b.topic ? -1 : a.topic > b.topic ? 1 : 0),
  )
  return weighed.map(([hit]) => hit)
}

function weight({ matched }: Hit): number {
  let sum = 0
  for (const tag of matched) sum += weights.get(tag.slice(0, tag.indexOf(':') + 1)) ?? 1
  return sum
}
