import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import type { AdminAnswer } from './administration.ts'
import { refusalOfUnanswered } from './admin-refusals.ts'

/** Orders something from a topic, a user or a name. If it does not answer, the refusal says why. */
export async function orderFrom(
  topics: Pick<Topics, 'order'>,
  entity: string,
  request: EntityRequest,
): Promise<AdminAnswer<EntityResponse>> {
  let answer = await topics.order(entity, request)
  // Each time some of its rows are gone, so this ends.
  while (answer === 'more' && 'evenUnreadable' in request)
    answer = await topics.order(entity, request)
  return answer instanceof Unanswered
    ? refusalOfUnanswered(answer.why, entity)
    : { ok: true, value: answer }
}
