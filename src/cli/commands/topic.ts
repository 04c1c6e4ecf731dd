import { randomInt } from 'node:crypto'
import type { Argv, CommandModule } from 'yargs'
import type { Changed, MessagesPage } from '../../admin/people.ts'
import type { Discarded } from '../../admin/restorations.ts'
import type { AccountFacts, FoundGroup, TopicFacts } from '../../chat/admin-views.ts'
import { makeProducerId } from '../../ids/producer-id.ts'
import { parseTopicName, shownOwner } from '../../ids/topic-name.ts'
import { AdminRefused } from '../cluster/admin-client.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { askAny, findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { withDoubt } from '../cluster/sent-changes.ts'
import { CommandFailed } from '../exit-codes.ts'
import { harmlessJson } from '../harmless.ts'
import { print, printJson, printList, printTable, ProgressLine, say } from '../output.ts'
import { askPeople, jsonOption, lastingName, lookAt } from './people-call.ts'
import { removeTraces, removeWritten } from './remove-written.ts'
import { day, findAll } from './users.ts'
import { pagesOfGroups } from './written-in.ts'
import type { PeopleArguments } from './people-call.ts'
import { anyNumber, wholeNumber } from '../whole-number.ts'

const locateCommand: CommandModule<object, Whereabouts & { name: string; json: boolean }> = {
  command: 'locate <name>',
  describe: 'tell which partition a topic or user belongs to, and who holds it',
  builder: (y) =>
    y
      .positional('name', { type: 'string', demandOption: true, describe: 'grp…, p2p… or usr…' })
      .options(whereaboutsOptions)
      .option('json', { type: 'boolean', default: false, describe: 'print JSON' }),
  handler: async ({ name, json, ...where }) => {
    const topic = parseTopicName(name.replace(/^chn/, 'grp'))
    if (topic === null) {
      throw new CommandFailed(
        'usage',
        `${name} is no id. flotilla topic find ${name} tells those of groups, flotilla users find ${name} those of users`,
      )
    }
    const found = await askAny(findCluster(where), (admin) => admin.locate(topic))
    if (json) {
      printJson(found)
      return
    }
    printTable(
      ['topic', 'partition', 'preferred', 'actual', 'term', 'replicas'],
      [
        [
          found.topic,
          found.partition,
          found.preferred,
          found.actual,
          found.term,
          found.replicas.join(' '),
        ],
      ],
    )
  },
}

const findCommand: CommandModule<object, PeopleArguments & { text: string; unfinished?: boolean }> =
  {
    command: 'find [text]',
    describe: 'list groups and channels whose id or name contains a text',
    builder: (y) =>
      y
        .positional('text', { type: 'string', default: '', describe: 'nothing: all of them' })
        .options(whereaboutsOptions)
        .option('unfinished', {
          type: 'boolean',
          describe: 'list groups and chats whose restore is not finished instead',
        })
        .option('json', jsonOption) as never,
    handler: async ({ text, unfinished, json, ...where }) => {
      if (unfinished === true) return listUnfinished(text, json, where)
      const found = await findAll<FoundGroup>(where, 'topics', text)
      const topics = found.map((it) => ({ ...it, owner: shownOwner(it.topic, it.owner) }))
      if (json) return printJson({ topics })
      printList(
        ['topic', 'name', 'owner', 'last number', 'last change'],
        topics.map((it) => [it.topic, it.name, it.owner, it.seq, day(it.touched)]),
        text === ''
          ? 'this cluster has no groups or channels yet'
          : `no group or channel has "${text}" in id or name. Try a part of it; the chats of a user: flotilla users show NAME`,
      )
    },
  }

async function listUnfinished(text: string, json: boolean, where: Whereabouts): Promise<void> {
  const topics: { topic: string }[] = []
  for await (const page of pagesOfGroups(where, 'chats too'))
    for (const { topic, isUnfinished } of page)
      if (isUnfinished === true && topic.toLowerCase().includes(text.toLowerCase()))
        topics.push({ topic })
  if (json) return printJson({ topics })
  printList(
    ['topic'],
    topics.map((it) => [it.topic]),
    'no unfinished restore was found',
  )
  if (topics.length > 0)
    say(
      'Finish each with flotilla backup restore, or discard it: flotilla topic delete NAME --unfinished --yes',
    )
}

type OneTopic = PeopleArguments & { name: string }

const showCommand: CommandModule<object, OneTopic> = {
  command: 'show <name>',
  describe: 'show description and members of a topic, as JSON',
  builder: (y) => oneTopic(y) as never,
  handler: async ({ name, json: _json, ...where }) =>
    printJson(await askPeople(where, (admin) => admin.people('GET', ['topics', name]))),
}

const messagesCommand: CommandModule<object, OneTopic & { since: number }> = {
  command: 'messages <name>',
  describe: 'print up to 100 messages of a topic, one line of JSON each; the audit log tells of it',
  builder: (y) =>
    oneTopic(y).option('since', {
      ...wholeNumber('--since', 'number of the first message', [1, anyNumber]),
      default: 1,
    }) as never,
  handler: async ({ name, since, json, ...where }) => {
    const query = { since: String(since) }
    const page = await askPeople(where, (admin) =>
      admin.people<MessagesPage>('GET', ['topics', name, 'messages'], { query }),
    )
    if (json) return printJson(page)
    for (const message of page.messages) print(harmlessJson(message))
    if (page.next !== null) say(`for what comes after: --since ${page.next}`)
  },
}

const removeCommand: CommandModule<object, OneTopic & { number: number }> = {
  command: 'remove-message <name> <number>',
  describe: 'delete a message for everybody',
  builder: (y) =>
    oneTopic(y).positional('number', {
      ...wholeNumber('number', 'of the message', [1, anyNumber]),
      demandOption: true,
    }) as never,
  handler: async ({ name, number, json, ...where }) => {
    await askPeople(where, (admin) =>
      admin.people('DELETE', ['topics', name, 'messages', String(number)]),
    )
    if (json) printJson({ topic: name, removed: number })
    else say(`message ${number} of ${name} is deleted for everybody`)
  },
}

const removeAllCommand: CommandModule<object, OneTopic & { user: string }> = {
  command: 'remove-all-of <name> <user>',
  describe: 'delete for everybody all that a user has written in a topic, such as spam',
  builder: (y) =>
    oneTopic(y).positional('user', {
      type: 'string',
      demandOption: true,
      describe: 'id, login name or tag',
    }) as never,
  handler: async ({ name, user, json, ...where }) => {
    const { uid } = await askPeople(where, (admin) =>
      admin.people<AccountFacts>('GET', ['users', user]),
    )
    await lookAt(where, ['topics', name])
    const removed = await removeWritten(uid, name, where)
    await removeTraces(uid, name, where)
    if (json) printJson({ topic: name, user: uid, removed })
    else say(`${removed} messages of ${user} in ${name} are deleted for everybody`)
  },
}

const deleteCommand: CommandModule<object, OneTopic & { yes?: boolean; unfinished?: boolean }> = {
  command: 'delete <name>',
  describe: 'delete a topic with all messages, for ever',
  builder: (y) =>
    oneTopic(y)
      .option('yes', {
        type: 'boolean',
        describe: 'do it: nothing brings the topic back',
      })
      .option('unfinished', {
        type: 'boolean',
        describe:
          'only the hidden messages of a restore that was broken off; a topic that is there stays',
      }) as never,
  handler: async ({ name, yes, unfinished, json, ...where }) => {
    if (yes !== true) {
      throw new CommandFailed('usage', `this cannot be undone. If you mean ${name}, add --yes`)
    }
    if (unfinished === true) return discardRestore(name, json, where)
    const seen = await lookAt<TopicFacts>(where, ['topics', name])
    // Two users may begin their chat anew before a repetition comes.
    const query = seen === null ? {} : { created: String(seen.created) }
    await askPeople(where, async (admin) => {
      try {
        await admin.people('DELETE', ['topics', name], { query })
      } catch (error) {
        // It was there a moment ago: an earlier attempt has deleted it, and its answer was lost.
        if (!(error instanceof AdminRefused && error.code === 'no-such-topic')) throw error
      }
    })
    if (json) printJson({ deleted: name })
    else say(`${name} is deleted`)
  },
}

/** Not what `delete` does by itself when it finds no topic: anybody may open a chat, or finish a restore, just before it looks. */
async function discardRestore(name: string, json: boolean, where: Whereabouts): Promise<void> {
  const step = (admin: AdminClient): Promise<Discarded> =>
    admin.people<Discarded>('DELETE', ['topics', name, 'unfinished']).catch((error: unknown) => {
      if (!(error instanceof AdminRefused && error.code === 'is-there')) throw error
      const says = `${name} is there, and stays as it is: its restore is finished, or somebody has opened it`
      throw new AdminRefused(error.code, says)
    })
  const line = new ProgressLine()
  let [discarded, mayBeMore] = [0, false]
  for (let isDone = false; !isDone;) {
    const done = await withDoubt(() => askPeople(where, step))
    mayBeMore ||= done.isInDoubt
    discarded += done.messages
    isDone = done.isDone
    if (done.messages > 0) line.progress(`${discarded} hidden messages`)
    else if (!isDone && discarded === 0) line.progress('removing what its deletion has left')
  }
  line.end()
  if (json) printJson({ topic: name, discarded, ...(mayBeMore && { mayBeMore }) })
  else if (mayBeMore)
    say(`${name} has no hidden messages of a restore now; ${discarded} or more were discarded`)
  else if (discarded === 0) say(`${name} has no hidden messages of a restore`)
  else say(`the unfinished restore of ${name} is discarded, with ${discarded} hidden messages`)
}

const giveCommand: CommandModule<object, OneTopic & { user: string }> = {
  command: 'give <name> <user>',
  describe: 'make a member the owner of a group, whoever owns it now',
  builder: (y) =>
    oneTopic(y).positional('user', {
      type: 'string',
      demandOption: true,
      describe: 'id, login name or tag of a member',
    }) as never,
  handler: async ({ name, user, json, ...where }) => {
    const body = { who: await lastingName(where, user) }
    const key = makeProducerId(Date.now(), randomInt(2 ** 22))
    const { changed } = await askPeople(where, (admin) =>
      admin.people<Changed>('POST', ['topics', name, 'owner'], { body, key }),
    )
    if (json) printJson({ topic: name, owner: user, changed })
    else say(changed ? `${name} belongs to ${user}` : `${name} belonged to ${user} already`)
  },
}

function oneTopic(y: Argv) {
  return y
    .positional('name', { type: 'string', demandOption: true, describe: 'grp…, chn… or p2p…' })
    .options(whereaboutsOptions)
    .option('json', jsonOption)
}

export const topicCommand: CommandModule = {
  command: 'topic <command>',
  describe: 'find topics, look into them, delete them or a message',
  builder: (y) =>
    y
      .command(locateCommand)
      .command(findCommand)
      .command(showCommand)
      .command(messagesCommand)
      .command(giveCommand)
      .command(removeCommand)
      .command(removeAllCommand)
      .command(deleteCommand)
      .demandCommand(
        1,
        'Say what to do: locate, find, show, messages, give, remove-message, remove-all-of, delete.',
      ),
  handler: () => {},
}
