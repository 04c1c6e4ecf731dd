import { lexer } from 'marked'
import type { Token, Tokens } from 'marked'
import type { Mentions } from './archive.ts'
import { withEmojis } from './emoji.ts'
import { RichTextWriter } from './rich-text.ts'

/** Reads the Markdown of a message. Line breaks count, as in Mattermost. */
export function fromMarkdown(written: string, mentions: Mentions): RichTextWriter {
  const to = new RichTextWriter()
  try {
    blocks(lexer(written, { gfm: true, breaks: true }), mentions, to)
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
    if (token.type === 'space') {
      if (gap !== '') gap = '\n\n'
      continue
    }
    to.text(gap)
    block(token, mentions, to)
    gap = /\n\s*\n\s*$/.test(token.raw) ? '\n\n' : '\n'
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
      to.text('> ')
      return blocks((token as Tokens.Blockquote).tokens, mentions, to)
    case 'list': {
      const { items, ordered, start } = token as Tokens.List
      for (const [i, item] of items.entries()) {
        if (i > 0) to.text('\n')
        to.text(ordered ? `${Number(start || 1) + i}. ` : '• ')
        if (item.task) to.text(item.checked === true ? '☑ ' : '☐ ')
        blocks(item.tokens, mentions, to)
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
    else if (part.type === 'link') to.link((part as Tokens.Link).href, inside)
    else if (part.type === 'image') {
      const { href, text } = part as Tokens.Image
      to.link(href, () => to.text(text === '' ? href : text))
    } else if (part.type === 'br') to.text('\n')
    else inside()
  }
}

function plainOf(token: Token): string {
  return 'text' in token ? (token.text as string) : token.raw
}

/** Text with `@ann` and `:tada:` in it. A sentence may end right behind a name. */
function words(text: string, mentions: Mentions, to: RichTextWriter): void {
  let end = 0
  for (const { index, 0: all, 1: login = '' } of text.matchAll(/(?<![\w.])@([a-z0-9][\w.-]*)/gi)) {
    const name = [login, login.replace(/[.-]+$/, '')].find((it) => mentions(it.toLowerCase()))
    const person = name === undefined ? undefined : mentions(name.toLowerCase())
    if (name === undefined || person === undefined) continue
    to.text(withEmojis(text.slice(end, index))).mention(person.uid, `@${person.name}`)
    end = index + all.length - (login.length - name.length)
  }
  to.text(withEmojis(text.slice(end)))
}
