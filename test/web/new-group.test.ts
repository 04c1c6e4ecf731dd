import { expect, test } from 'vitest'
import { loggedInPage } from './page-sdk.ts'

const form = { desc: { public: { fn: 'Crew' } } }

/** Somebody has pressed "Create". */
function pageWithForm() {
  const places: string[] = []
  const location = { replace: (place: string) => places.push(place) }
  const page = loggedInPage(['new-group.js'], { location })
  page.tinode.isConnected = () => true
  Object.assign(page.flotilla, { open: 'new1', groupForm: { fullName: 'Crew' } })
  return { ...page, places }
}

test('the form makes one group: a new connection, "Back" and a reload make no more', async () => {
  const { tinode, sent, answer, places } = pageWithForm()
  answer.code = 504
  for (const filled of [form, form, undefined])
    await expect(tinode.getTopic('new1').subscribe({}, filled)).rejects.toThrow()
  expect([sent.length, places]).toEqual([1, ['#/', '#/']])
})

test.for([
  [200, 'new1', { isKept: false, places: [], errors: 0 }],
  [409, 'new1', { isKept: true, places: ['#newtpk?tab=grp'], errors: 1 }],
  [503, 'new1', { isKept: true, places: ['#newtpk?tab=grp'], errors: 1 }],
  [409, 'grpA', { isKept: true, places: [], errors: 1 }],
  [504, 'new1', { isKept: true, places: [], errors: 0 }],
] as const)('the form after %i, while %s is open', async ([code, open, outcome]) => {
  const { tinode, flotilla, answer, places, said } = pageWithForm()
  answer.code = code
  flotilla.open = open
  await Promise.allSettled([tinode.subscribe('new1', {}, form)])
  expect({ isKept: flotilla.groupForm !== undefined, places, errors: said.length }).toEqual(outcome)
})
