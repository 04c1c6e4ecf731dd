import { expect, test } from 'vitest'
import { reportText } from '../../src/admin/report-text.ts'

const attached = (txt: string, val: unknown) => ({ txt, ent: [{ tp: 'EX', data: { val } }] })
const stock = { action: 'report', target: 'usrX' }

test.each<[unknown, string]>([
  ['spam', 'spam'],
  [{ txt: 'spam' }, 'spam'],
  [attached('', stock), 'report: usrX'],
  [attached(' ', stock), 'report: usrX'],
  [attached('spam', stock), 'spam · report: usrX'],
  [attached('', { ...stock, seq: 7 }), 'report: usrX {"seq":7}'],
  [attached('', { action: { toString: 1 } }), '{"action":{"toString":1}}'],
  [attached('see the picture', 'AAAA'), 'see the picture'],
  [{ txt: '', ent: [null, 1] }, '{"txt":"","ent":[null,1]}'],
  [{ txt: 1, ent: 1 }, '{"txt":1,"ent":1}'],
  [null, 'null'],
])('the report %j reads: %s', (content, text) => {
  expect(reportText(content)).toBe(text)
})
