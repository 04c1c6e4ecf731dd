import { nameToEmoji } from 'gemoji'
import { otherEmojiNames } from './emoji-names.ts'

/** The package has GitHub's names. What Slack and Mattermost call otherwise comes first (build/emoji-names.mjs). */
const tables: readonly Readonly<Record<string, string>>[] = [otherEmojiNames, nameToEmoji]

/** Behind a name: `::skin-tone-3` of Slack, `_medium_skin_tone` of Mattermost. */
const skinTone = /::?skin-tone-\d(?:-\d)?:?$|(?:_(?:light|medium|dark)){1,2}_skin_tone$/

/** Slack and Mattermost write `:tada:` for 🎉. Undefined: an emoji of their own. Skin tones are left out. */
export function emojiOf(said: string): string | undefined {
  const name = said.replace(skinTone, '')
  const [, country] = /^flag-([a-z]{2})$/.exec(name) ?? []
  if (country !== undefined) {
    const letters = Array.from(country, (letter) => 0x1f1e6 + letter.charCodeAt(0) - 0x61)
    return String.fromCodePoint(...letters)
  }
  return tables.find((names) => Object.hasOwn(names, name))?.[name]
}

/** Replaces the names of emojis in a text, and leaves times as 10:10:20 alone. */
export function withEmojis(text: string): string {
  return text.replaceAll(
    /(?<!\d):([a-z0-9_+-]+):(?::skin-tone-[2-6]:)?/g,
    (written, name: string) => {
      return emojiOf(name) ?? written
    },
  )
}
