import { maxScheduledBytes } from '../chat/scheduled.ts'
import { scheduledText } from '../edge/scheduled.ts'
import { Unanswered } from '../edge/topics.ts'
import { maxResultBytes } from './acting.ts'
import { topicFor } from './named-topics.ts'
import { keyOfId } from './once.ts'
import { anyJson, JsonText, maybe, operation, topicText, userText } from './operation.ts'
import type { Operation } from './operation.ts'
import { Problem } from './problem.ts'

/** Lists of scheduled messages that a node makes for programs at the same time. Above: they wait, and users take turns. */
export const maxApiLists = 8

const list = operation({
  method: 'GET',
  path: '/v1/users/{user}/scheduled',
  scope: 'read',
  says: 'What a user has written to be sent later (`sendAt`), in all topics, the next message first.',
  params: { user: userText },
  answer: {
    messages: {
      type: 'array',
      items: {
        type: 'object',
        properties: {
          id: { type: 'string' },
          topic: topicText,
          time: { type: 'string', format: 'date-time' },
          head: maybe(anyJson),
          content: anyJson,
          unsent: maybe({ type: 'string', description: 'why it was not sent at its time' }),
        },
      },
    },
    more: maybe({ type: 'boolean', description: 'later ones did not fit into this answer' }),
  },
  async run(api, { app, params }) {
    const { uid } = await api.accounts.lookingAfter(app, params['user'] ?? '')
    // Each place may have an equal part of what is free, and always all of one topic.
    const part = (): number => api.answerMemory.freeBytes / maxApiLists
    const maxBytes = (): number => Math.min(maxResultBytes, Math.max(maxScheduledBytes, part()))
    const found = await api.scheduledLists.inAll(api.hub, uid, { maxBytes })
    if (found instanceof Unanswered) throw new Problem(found.why)
    const texts = found.messages.map((it) => scheduledText(it, it.topic))
    return new JsonText(`{"messages":[${texts.join(',')}]${found.isCut ? ',"more":true' : ''}}`)
  },
})

const remove = operation({
  method: 'DELETE',
  path: '/v1/users/{user}/scheduled/{topic}/{id}',
  scope: 'send',
  says: 'Deletes a message that waits, so that it is not sent.',
  params: { user: userText, topic: topicText, id: { type: 'string', maxLength: 64 } },
  answer: { deleted: { type: 'boolean', description: 'false: it was sent or deleted already' } },
  ifGone: { deleted: false },
  async run(api, { app, by, id, params }) {
    const { uid } = await api.accounts.lookingAfter(app, params['user'] ?? '')
    const topic = await topicFor(api, uid, params['topic'] ?? '')
    const own = { kind: 'unschedule', uid, id: params['id'] ?? '', call: keyOfId(id) } as const
    const order = app.as === undefined ? { ...own, admin: by } : own
    return { deleted: (await api.accounts.order(topic, order)) === true }
  },
})

export const scheduledOperations: readonly Operation[] = [list, remove]
