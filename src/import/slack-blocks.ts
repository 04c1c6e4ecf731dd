/** What programs build their messages from. People's have them as well, beside the text that they wrote. */
export interface SlackBlock {
  readonly type?: string
  readonly text?: string | SlackBlock
  readonly elements?: readonly SlackBlock[]
  readonly fields?: readonly SlackBlock[]
  readonly rows?: readonly (readonly (SlackBlock | null)[])[]
  /** Of a cell with a number. */
  readonly value?: number
  readonly style?: string | Readonly<Record<string, boolean>>
  /** Of a list: how deep it is nested, and how many items came before it. */
  readonly indent?: number
  readonly offset?: number
  readonly url?: string
  readonly image_url?: string
  readonly title_url?: string
  readonly alt_text?: string
  readonly user_id?: string
  readonly channel_id?: string
  readonly range?: string
  readonly name?: string
}

/** What blocks say, in Slack's own markup. Buttons and menus say nothing. */
export function textOfBlocks(blocks: readonly SlackBlock[]): string {
  return lines(blocks.map(blockText))
}

function blockText(block: SlackBlock): string {
  const { type, text, elements = [], fields = [], rows = [] } = block
  switch (type) {
    case 'header':
    case 'markdown':
    case 'section':
      return lines([partText(text), ...fields.map(partText)])
    case 'context':
      return elements.map(partText).join(' ').trim()
    case 'image':
    case 'video':
      return link(block.image_url ?? block.title_url, block.alt_text)
    case 'table':
      return lines(rows.map((cells) => cells.map((it) => blockText(it ?? {})).join(' | ')))
    case 'raw_text':
    case 'raw_number':
      return escaped(partText(text ?? block.value?.toString()))
    case 'rich_text':
      return lines(elements.map(richText))
    default:
      return ''
  }
}

function richText(element: SlackBlock): string {
  const { type, elements = [], indent = 0, offset = 0 } = element
  if (type === 'rich_text_list') {
    const sign = (i: number): string => (element.style === 'ordered' ? `${offset + i + 1}.` : '•')
    return lines(elements.map((item, i) => `${'  '.repeat(indent)}${sign(i)} ${richText(item)}`))
  }
  const inside = elements.map(partText).join('')
  if (type === 'rich_text_preformatted') return `\`\`\`${inside}\`\`\``
  return type === 'rich_text_quote' ? inside.replaceAll(/^/gm, '&gt; ') : inside
}

/** A text object, or a part of rich text. */
function partText(part: string | SlackBlock | undefined): string {
  if (part === undefined) return ''
  if (typeof part === 'string') return part
  const { type, text, style } = part
  if (type === 'user') return `<@${part.user_id}>`
  if (type === 'channel') return `<#${part.channel_id}>`
  if (type === 'broadcast') return `<!${part.range}>`
  if (type === 'emoji') return `:${part.name}:`
  if (type === 'link') return link(part.url, partText(text))
  if (type === 'image') return part.alt_text ?? ''
  if (type === 'mrkdwn') return partText(text)
  const plain = escaped(partText(text))
  if (typeof style !== 'object' || plain.trim() === '') return plain
  const signs = [style['code'] && '`', style['bold'] && '*', style['italic'] && '_']
  const [sign = ''] = signs.filter((it) => typeof it === 'string')
  return plain.replace(/\S(?:.*\S)?/s, (words) => `${sign}${words}${sign}`)
}

function link(url: string | undefined, shown = ''): string {
  if (url === undefined) return escaped(shown)
  return shown === '' ? `<${url}>` : `<${url}|${escaped(shown)}>`
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
}

function lines(parts: readonly string[]): string {
  return parts.filter((it) => it.trim() !== '').join('\n')
}
