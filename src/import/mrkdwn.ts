import type { Mentions } from './archive.ts'
import { withEmojis } from './emoji.ts'
import { RichTextWriter } from './rich-text.ts'
import type { Style } from './rich-text.ts'

/** Code, and what stands between < and >. No sign in them ends a style. */
const sealed = /`[^`\n]+`|<[^<>\n]+>/.source
const styled = String.raw`(?<![\p{L}\p{N}*_~]|\p{L}\p{M}{1,6})([*_~])(?=\S)((?:${sealed}|(?!\4|${sealed})[^\n])+)(?<=\S)\4(?![\p{L}\p{N}*_~])`
/** The parts of Slack's own markup that are more than text: code, what stands between < and >, and styles around words. */
const parts = new RegExp(`${/```\n?([\s\S]+?)```|`([^`\n]+)`|<([^<>\n]+)>/.source}|${styled}`, 'gu')
/** Slack marks addresses and mentions in code, too. What a program writes there as `List<T>` is none. */
const referencesInCode = /<((?:[@#]\w|![a-z]|\w+:\/\/|mailto:|tel:)[^<>\n]*)>/

const styles: Readonly<Record<string, Style>> = { '*': 'ST', _: 'EM', '~': 'DL' }

/** Reads the `text` of a message of Slack. */
export function fromMrkdwn(written: string, mentions: Mentions): RichTextWriter {
  const to = new RichTextWriter()
  append(written, mentions, to)
  return to
}

function append(written: string, mentions: Mentions, to: RichTextWriter): void {
  let end = 0
  for (const found of written.matchAll(parts)) {
    const [all, block, code, reference, sign = '', inner = ''] = found
    to.text(plain(written.slice(end, found.index)))
    end = found.index + all.length
    const verbatim = block ?? code
    if (verbatim !== undefined) to.styled('CO', () => to.text(typed(verbatim, mentions)))
    else if (reference !== undefined) refer(reference, mentions, to)
    else to.styled(styles[sign] as Style, () => append(inner, mentions, to))
  }
  to.text(plain(written.slice(end)))
}

/** `<@U1>`, `<#C1|general>`, `<!here>`, `<!subteam^S1|@team>`, `<https://…|shown>`. */
function refer(reference: string, mentions: Mentions, to: RichTextWriter): void {
  const cut = reference.indexOf('|')
  const what = cut < 0 ? reference : reference.slice(0, cut)
  const shown = cut < 0 ? undefined : unescaped(reference.slice(cut + 1))
  const name = what.slice(1)
  if (what.startsWith('@')) {
    const person = mentions(name)
    if (person === undefined) to.text(`@${shown ?? name}`)
    else to.mention(person.uid, `@${person.name}`)
  } else if (what.startsWith('#')) to.text(`#${shown ?? name}`)
  else if (what.startsWith('!')) to.text(shown ?? `@${name.replace(/\^.*/, '')}`)
  else {
    const url = unescaped(what)
    const text = shown ?? url.replace(/^(mailto|tel):/, '')
    to.link(url, () => to.text(url.endsWith(text) ? text : withEmojis(text)))
  }
}

function plain(text: string): string {
  return withEmojis(unescaped(text))
}

function unescaped(text: string): string {
  return text.replaceAll('&lt;', '<').replaceAll('&gt;', '>').replaceAll('&amp;', '&')
}

/** Code as its author has typed it. */
function typed(code: string, mentions: Mentions): string {
  const to = new RichTextWriter()
  for (const [i, part] of code.replace(/\n$/, '').split(referencesInCode).entries()) {
    if (i % 2 === 0) to.text(unescaped(part))
    else refer(part, mentions, to)
  }
  return to.plain
}
