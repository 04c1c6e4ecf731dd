import type { FoundPage } from '../../admin/people.ts'
import type { AccountFacts, FoundGroup } from '../../chat/admin-views.ts'
import { nobodyOf, sysTopic } from '../../ids/topic-name.ts'
import type { TopicName } from '../../ids/topic-name.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { askPeople } from './people-call.ts'

/**
 * The topics in which a user may have written, each once: those of their list; reports and open groups, which no list knows. If the
 * list may have gaps, all groups.
 */
export async function* mayHaveWrittenIn(
  { topics, leftTopics, isListWhole }: AccountFacts,
  where: Whereabouts,
): AsyncGenerator<TopicName> {
  const listed = new Set([...topics, ...leftTopics, sysTopic])
  yield* listed
  for (let after: string | null = ''; after !== null;) {
    const query: Record<string, string> = { after }
    const page: FoundPage = await askPeople(where, (it) => it.people('GET', ['topics'], { query }))
    for (const { topic, owner, seq } of page.found as readonly FoundGroup[]) {
      if (seq === 0 || listed.has(topic)) continue
      if (isListWhole !== true || owner === nobodyOf(topic)) yield topic
    }
    after = page.next
  }
}
