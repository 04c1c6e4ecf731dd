import { expect, test } from 'vitest'
import { calls } from './drawn-calls.ts'
import { codes } from './drawn-codes.ts'
import { deletions } from './drawn-deletions.ts'
import { discovery } from './drawn-discovery.ts'
import { errands } from './drawn-errands.ts'
import { events } from './drawn-events.ts'
import { fates } from './drawn-fates.ts'
import { invitations } from './drawn-invitations.ts'
import { keys } from './drawn-keys.ts'
import { playDrawn } from './drawn-links.ts'
import { later } from './drawn-later.ts'
import { library } from './drawn-library.ts'
import { lists, listsWithFates } from './drawn-lists.ts'
import { logins } from './drawn-logins.ts'
import { members } from './drawn-members.ts'
import { moderation } from './drawn-moderation.ts'
import { names } from './drawn-names.ts'
import { notices } from './drawn-notices.ts'
import { orders } from './drawn-orders.ts'
import { pages } from './drawn-pages.ts'
import { polls } from './drawn-polls.ts'
import { presence } from './drawn-presence.ts'
import { programs } from './drawn-programs.ts'
import { protocols } from './drawn-protocols.ts'
import { providers } from './drawn-providers.ts'
import { rosters } from './drawn-rosters.ts'
import { screens } from './drawn-screens.ts'
import { verdicts } from './drawn-verdicts.ts'
import { visits } from './drawn-visits.ts'

/** `CHAOS_SEEDS=a-b` plays other seeds. With even ones the clocks of the nodes differ. With 2 and 3 of each four, nodes die. */
const [first = 1, last] = process.env['CHAOS_SEEDS']?.split('-').map(Number) ?? []

test.for(
  Object.entries({
    calls,
    codes,
    deletions,
    discovery,
    errands,
    events,
    fates,
    invitations,
    keys,
    later,
    library,
    lists,
    listsWithFates,
    logins,
    members,
    moderation,
    names,
    notices,
    orders,
    pages,
    polls,
    presence,
    programs,
    protocols,
    providers,
    rosters,
    screens,
    verdicts,
    visits,
  }),
)('in any order of links all ends well: %s', { timeout: 600_000 }, async ([, story]) => {
  const usual = [codes, pages, visits].includes(story) ? 2 : 4 // each of their rounds makes new accounts or pages
  for (let seed = first; seed <= (last ?? usual); seed++) {
    const faults = { isSkewed: seed % 2 === 0, isMortal: seed % 4 >= 2 }
    expect(await playDrawn(story, seed, faults), `seed ${seed}`).toEqual([])
  }
})

test.for([
  ['drops a group from which its user is removed while it comes to `me`', 2_004],
  ['shows the right rights although the news of a return come behind later ones', 3_844],
] as const)('an app %s', async ([, seed]) => {
  expect(await playDrawn(lists, seed)).toEqual([])
})

test('a sign-up is answered in time although the account that has its name does not answer', async () => {
  expect(await playDrawn(invitations, 344, { isSkewed: true })).toEqual([])
})

test('an app shows the rights of a member although a change overtakes the word on a lost one', async () => {
  expect(await playDrawn(rosters, 848, { isSkewed: true })).toEqual([])
})

test('an app is not told that all is read because its user could not read for a while', async () => {
  expect(await playDrawn(moderation, 57)).toEqual([])
})
