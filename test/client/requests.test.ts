import { expect, test } from 'vitest'
import { realClientDeps } from '../../src/client/client-deps.ts'
import { ClientRequests } from '../../src/client/requests.ts'
import type { RequestAnswer } from '../../src/client/requests.ts'

test('a list that comes in several messages is answered when it is complete', () => {
  const requests = new ClientRequests(realClientDeps)
  const answers: RequestAnswer[] = []
  const id = requests.open(60_000, 1, (answer) => answers.push(answer))
  const part = (topic: string) => ({ id, topic: 'me', sub: [{ topic }] })
  requests.meta({ ...part('grpA'), more: true })
  requests.meta({ ...part('grpB'), more: true })
  expect(answers).toEqual([])
  requests.meta(part('grpC'))
  const found = answers[0]?.metas.flatMap(({ sub = [] }) => sub.map(({ topic }) => topic))
  expect(found).toEqual(['grpA', 'grpB', 'grpC'])
  requests.close()
})

test('the trimmed messages that are named after a page answer no other word', () => {
  const requests = new ClientRequests(realClientDeps)
  const answers: RequestAnswer[] = []
  const id = requests.open(60_000, 2, (answer) => answers.push(answer), 'data aux')
  requests.ctrl({ id, code: 208, text: 'delivered' })
  requests.meta({ id, topic: 'slf', del: { delseq: [{ low: 1 }] } })
  requests.meta({ id, topic: 'slf', aux: { pins: [2] } })
  expect(answers[0]?.metas.at(-1)?.aux).toEqual({ pins: [2] })
  requests.close()
})
