import { readFileSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { verbs } from '../../src/chat/verbs.ts'
import type { Verb, VerbRow } from '../../src/chat/verbs.ts'
import { runTranscript } from './transcript.ts'

/** REWRITE=1 writes what is really sent into the files: read the diff, keep only what you can explain. */
const rewrite = process.env['REWRITE'] !== undefined
const folder = join(import.meta.dirname, 'transcripts')
const names = readdirSync(folder).filter((name) => name.endsWith('.txt'))

test.for(names)('%s', async (name) => {
  const file = join(folder, name)
  const expected = readFileSync(file, 'utf8')
  const sent = await runTranscript(expected)
  if (rewrite) writeFileSync(file, sent)
  else expect(sent).toBe(expected)
})

test.for(Object.entries<VerbRow>(verbs))(
  'transcript of {%s}: others are told if its row says so',
  ([verb, { tells }]) => {
    const script = readFileSync(join(folder, `${verb}.txt`), 'utf8')
    const told = script.split(/\n{2,}/).some((block) => tellsOthers(block, verb as Verb))
    expect(told).toBe(tells !== null)
  },
)

/** Only this verb was sent in the block, and a client that sent nothing heard of it. */
function tellsOthers(block: string, verb: Verb): boolean {
  const said = [...block.matchAll(/^([\w.]+) > (\w+):/gm)]
  if (said.length === 0 || said.some(([, , other]) => other !== verb)) return false
  const senders = said.map(([, name]) => name)
  return [...block.matchAll(/^([\w.]+) </gm)].some(([, name]) => !senders.includes(name))
}
