import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import type { TopicName } from '../ids/topic-name.ts'

/** How often one claim turns to a holder who does not carry the alias. Above: it counts as taken. */
const maxTakeovers = 4

/**
 * Claims an alias for `holder`. False: it is somebody else's. Undefined: an answer is missing.
 *
 * A claim stays unused if its holder is deleted, or its node dies, before the request is carried out. So whoever finds
 * the name taken asks the holder, and takes it over unless the holder carries the alias.
 */
export async function claimAlias(
  ask: (entity: string, request: EntityRequest) => Promise<EntityResponse | undefined>,
  tag: string,
  holder: TopicName,
  epoch: number,
): Promise<boolean | undefined> {
  const name = uniqueNameKey(tag)
  const claim = { kind: 'name-claim', holder, epoch } as const
  let answer = await ask(name, claim)
  for (let n = 0; answer === 'taken' && n < maxTakeovers; n++) {
    const other = (await ask(name, { kind: 'name-find' })) as TopicName | null | undefined
    if (other === undefined) return undefined
    if (other === null || other === holder) {
      answer = await ask(name, claim)
      continue
    }
    const before = await ask(other, { kind: 'alias-or-end', tag })
    if (before === undefined) return undefined
    if (typeof before !== 'number') return false
    answer = await ask(name, { ...claim, takesFrom: { holder: other, before } })
  }
  return answer === undefined ? undefined : answer === 'ok'
}
