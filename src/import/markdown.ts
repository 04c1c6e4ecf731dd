import { Marked } from 'marked'
import type { Token, Tokens } from 'marked'
import type { Mentions } from './archive.ts'
import { withEmojis } from './emoji.ts'
import { RichTextWriter } from './rich-text.ts'

/** Between the signs of code as GitHub has it: perhaps a language, and then whole lines. */
const usualFence = /^ *(?:[\w+#.-]+ *)?\r?\n(?:[^]*\n)? *$/

/** Where Mattermost differs from GitHub. False: as there. Undefined: nothing of this kind begins here. */
const markdown = new Marked({
  gfm: true,
  breaks: true,
  tokenizer: {
    del: (rest) => (rest.startsWith('~~') ? false : undefined),
    /** Code that came from Slack begins and ends right at the signs. Its first line is no name of a language. */
    fences(rest) {
      const [raw, code = ''] = /^```(?!`)((?:(?!```)[^])+)``` *(?=\n|$)/.exec(rest) ?? []
      if (raw === undefined || usualFence.test(code)) return false
      return { type: 'code', raw, text: code.replaceAll(/^\n|\n$/g, '') }
    },
    /** Programs write links as for Slack: `<https://…|shown>`. */
    autolink(rest) {
      const [raw, href = '', text = ''] =
        /^<((?:https?|mailto):[^\s<>|]+)\|([^<>\n]+)>/.exec(rest) ?? []
      if (raw === undefined) return false
      return { type: 'link', raw, href, text, tokens: [{ type: 'text', raw: text, text }] }
    },
  },
})

const nobody: Mentions = () => undefined

/** Reads the Markdown of a message. Line breaks count, as in Mattermost. */
export function fromMarkdown(written: string, mentions: Mentions): RichTextWriter {
  const to = new RichTextWriter()
  try {
    blocks(markdown.lexer(written), mentions, to)
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    return new RichTextWriter().text(written) // nested deeper than the stack allows
  }
  return to
}

/** Each block on lines of its own, with an empty one between them where the author had left one. */
function blocks(tokens: readonly Token[], mentions: Mentions, to: RichTextWriter): void {
  let gap = ''
  for (const token of tokens) {
    if (token.type === 'checkbox') continue // its list shows it
    if (token.type === 'space') {
      if (gap !== '') gap = '\n\n'
      continue
    }
    to.text(gap)
    block(token, mentions, to)
    const blanks = token.raw.slice(token.raw.trimEnd().length)
    gap = blanks.split('\n').length > 2 ? '\n\n' : '\n'
  }
}

function block(token: Token, mentions: Mentions, to: RichTextWriter): void {
  const inside = (): void => inline(token, mentions, to)
  switch (token.type) {
    case 'heading':
      return void to.styled('ST', inside)
    case 'code':
      return void to.styled('CO', () => to.text((token as Tokens.Code).text))
    case 'blockquote':
      return void to
        .text('> ')
        .indented('> ', () => blocks((token as Tokens.Blockquote).tokens, mentions, to))
    case 'list': {
      const { items, ordered, start } = token as Tokens.List
      for (const [i, item] of items.entries()) {
        if (i > 0) to.text('\n')
        to.text(ordered ? `${Number(start) + i}. ` : '• ')
        if (item.task) to.text(item.checked === true ? '☑ ' : '☐ ')
        to.indented('  ', () => blocks(item.tokens, mentions, to))
      }
      return
    }
    case 'paragraph':
    case 'text':
      return inside()
    default: // tables, rules and HTML are read as they were written
      to.text(token.raw.trimEnd())
  }
}

function inline(token: Token, mentions: Mentions, to: RichTextWriter): void {
  if (!('tokens' in token) || token.tokens === undefined) return words(plainOf(token), mentions, to)
  for (const part of token.tokens) {
    const inside = (): void => inline(part, mentions, to)
    if (part.type === 'strong') to.styled('ST', inside)
    else if (part.type === 'em') to.styled('EM', inside)
    else if (part.type === 'del') to.styled('DL', inside)
    else if (part.type === 'codespan')
      to.styled('CO', () => to.text((part as Tokens.Codespan).text))
    else if (part.type === 'link') link(part as Tokens.Link, to)
    else if (part.type === 'image') {
      const { href, text } = part as Tokens.Image
      to.link(decoded(href), () => to.text(decoded(text === '' ? href : text)))
    } else if (part.type === 'br') to.text('\n')
    else if (part.type !== 'checkbox') inside()
  }
}

/** An address is shown as it is, and no link mentions anybody. */
function link(token: Tokens.Link, to: RichTextWriter): void {
  const { href, text } = token
  to.link(decoded(href), () =>
    href.endsWith(text) ? to.text(decoded(text)) : inline(token, nobody, to),
  )
}

function plainOf(token: Token): string {
  return decoded('text' in token ? (token.text as string) : token.raw)
}

const entities = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'", nbsp: '\u00a0' }

/** marked leaves these to a browser. A server that was filled from Slack has one for each &, < and >. */
function decoded(text: string): string {
  const entity = /&(amp|lt|gt|quot|apos|nbsp);/g
  return text.replaceAll(entity, (_, name: keyof typeof entities) => entities[name])
}

/** Text with `@ann` and `:tada:` in it. A sentence may end right behind a name. */
function words(text: string, mentions: Mentions, to: RichTextWriter): void {
  let end = 0
  for (const { index, 0: all, 1: login = '' } of text.matchAll(/(?<![\w.])@([a-z0-9][\w.-]*)/gi)) {
    const bare = login.replace(/(?<![.-])[.-]+$/, '') // tried once for each run of signs, not for each sign
    const name = [login, bare].find((it) => mentions(it.toLowerCase()))
    const person = name === undefined ? undefined : mentions(name.toLowerCase())
    if (name === undefined || person === undefined) continue
    to.text(withEmojis(text.slice(end, index))).mention(person.uid, `@${person.name}`)
    end = index + all.length - (login.length - name.length)
  }
  to.text(withEmojis(text.slice(end)))
}
