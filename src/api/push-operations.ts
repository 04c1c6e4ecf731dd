import type { Json } from '../chat/command.ts'
import { kindOf, parseTopicName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { PushContent, PushTarget } from '../session/live-sessions.ts'
import type { PushResult } from './cluster-sessions.ts'
import { keepToFirst } from './once.ts'
import { operation, userText } from './operation.ts'
import type { Api, Operation } from './operation.ts'
import { Problem } from './problem.ts'

interface PushBody {
  readonly users?: readonly string[]
  readonly devices?: readonly string[]
  readonly topic?: string
  readonly all?: boolean
  readonly perSecond?: number
  readonly event?: string
  readonly payload: Json
}

const maxTargets = 1_000
const count = { type: 'integer', minimum: 0 }
const groupText = { type: 'string', maxLength: 64, description: 'a group or channel, grp…' }

const push = operation<PushBody>({
  method: 'POST',
  path: '/v1/push',
  scope: 'push',
  says: 'Gives something to whoever is connected now, and stores nothing. Clients get an `{info}` with `what: "data"`.',
  body: {
    required: ['payload'],
    properties: {
      users: { type: 'array', items: userText, minItems: 1, maxItems: maxTargets },
      devices: {
        type: 'array',
        items: { type: 'string', minLength: 1 },
        minItems: 1,
        maxItems: maxTargets,
        description: 'as clients name them in {hi dev}. Any user can claim any name',
      },
      topic: groupText,
      all: { type: 'boolean', description: 'true: everybody' },
      perSecond: { ...count, default: 0, description: 'with all: sessions a second; 0: at once' },
      event: { type: 'string', maxLength: 64, default: '' },
      payload: { description: 'any JSON value' },
    },
  },
  status: 202,
  answer: {
    sessions: { ...count, description: 'that got it; with all: that will get it' },
    silentNodes: { ...count, description: 'that did not say whether their sessions got it' },
  },
  async run(api, call) {
    const { body, id } = call
    const { users, devices, topic, all = false, perSecond = 0, event = '', payload } = body
    if (perSecond > 0 && !all)
      throw new Problem('malformed', 'perSecond goes with all; everybody else gets it at once')
    const said = [users, devices, topic].filter((one) => one !== undefined).length + Number(all)
    if (said !== 1) throw new Problem('malformed', 'say one of users, devices, topic and all')
    const content: PushContent = { id, event, payload }
    if (all) {
      const result = await api.sessions.pushToAll(content, perSecond)
      if (result === null) throw new Problem('queue-full', '16 pushes to all are under way')
      return shown(result)
    }
    const target: PushTarget =
      users !== undefined
        ? { users: await Promise.all(users.map((who) => api.accounts.find(who))) }
        : devices !== undefined
          ? { devices }
          : { topic: groupOf(topic ?? '') }
    if ('users' in target) await keepToFirst(call, users ?? [], target.users)
    return shown(await api.sessions.push(target, content))
  },
})

const total = operation({
  method: 'GET',
  path: '/v1/online',
  scope: 'push',
  says: 'How many sessions are connected now, and which groups most of them read.',
  query: { limit: { type: 'integer', minimum: 1, maximum: 100, default: 10 } },
  answer: {
    sessions: count,
    topics: {
      type: 'array',
      items: { type: 'object', properties: { topic: groupText, sessions: count } },
    },
  },
  async run({ sessions }: Api, { query }) {
    const [all, topics] = await Promise.all([
      sessions.count(),
      sessions.top(Number(query['limit'])),
    ])
    return { sessions: all, topics: topics.map((one) => ({ ...one })) }
  },
})

const atTopic = operation({
  method: 'GET',
  path: '/v1/online/{topic}',
  scope: 'push',
  says: 'How many sessions read a group now.',
  params: { topic: groupText },
  answer: { topic: groupText, sessions: count },
  async run({ sessions }, { params }) {
    const topic = groupOf(params['topic'] ?? '')
    return { topic, sessions: await sessions.countAt(topic) }
  },
})

export const pushOperations: readonly Operation[] = [push, total, atTopic]

function groupOf(said: string): TopicName {
  const name = parseTopicName(said.replace(/^chn/, 'grp'))
  if (name !== null && kindOf(name) === 'grp') return name
  throw new Problem('topic-not-found', `${said} is no group or channel`)
}

function shown({ sessions, silentNodes }: PushResult): { readonly [key: string]: Json } {
  return { sessions, silentNodes }
}
