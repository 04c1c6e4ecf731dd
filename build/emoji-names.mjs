// Writes src/import/emoji-names.ts: what Slack and Mattermost call otherwise than gemoji. Both take their names from the
// package emoji-datasource (MIT, Cal Henderson), which is too large to depend on: it has 25 MB of pictures. For new emojis:
//   npm pack emoji-datasource && tar xzf emoji-datasource-*.tgz package/emoji.json
//   node build/emoji-names.mjs package/emoji.json && npm run fix
import { readFileSync, writeFileSync } from 'node:fs'
import { nameToEmoji } from 'gemoji'

const bare = (emoji) => emoji?.replaceAll('\ufe0f', '')
const others = []
for (const { unified, short_names: names } of JSON.parse(readFileSync(process.argv[2], 'utf8'))) {
  const emoji = String.fromCodePoint(...unified.split('-').map((it) => parseInt(it, 16)))
  for (const name of names) {
    const isByRule = /^(?:flag-[a-z]{2}|skin-tone-\d)$/.test(name)
    if (!isByRule && bare(nameToEmoji[name]) !== bare(emoji)) others.push([name, emoji])
  }
}
const table = Object.fromEntries(others.toSorted(([a], [b]) => (a < b ? -1 : 1)))
const text = `/** Written by build/emoji-names.mjs. */
export const otherEmojiNames: Readonly<Record<string, string>> = ${JSON.stringify(table, null, 2)}
`
writeFileSync(new URL('../src/import/emoji-names.ts', import.meta.url), text)
