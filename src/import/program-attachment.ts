/**
 * What programs show below a message. Slack has invented it, and Mattermost takes the same. Mattermost stores whatever a program
 * sends, so each part may be of any type.
 */
export type ProgramAttachment = Readonly<Record<string, unknown>>

/** In the markup of the system. What does not fit is ignored. */
export function textOfAttachment(attachment: ProgramAttachment): string {
  const part = (name: string): string => written(attachment[name])
  const facts = objectsIn(attachment['fields']).map(({ title, value }) =>
    joined([written(title), written(value)], ': '),
  )
  const title = link(part('title_link'), part('title'))
  // The fallback is for those who cannot show the rest.
  const said = joined([part('pretext'), title, part('text'), ...facts]) || part('fallback')
  return joined([part('author_name'), said, link(part('image_url')), part('footer')])
}

/** The objects of what should be a list of them. */
export function objectsIn(list: unknown): Readonly<Record<string, unknown>>[] {
  return Array.isArray(list) ? list.filter((it) => typeof it === 'object' && it !== null) : []
}

function written(value: unknown): string {
  return ['string', 'number', 'boolean'].includes(typeof value) ? String(value) : ''
}

/** As both systems read it. */
function link(url: string, shown = ''): string {
  if (!/^https?:/.test(url)) return shown
  const address = url.replaceAll(/[\s<>|]/g, encodeURIComponent)
  return /^[^<>\n]+$/.test(shown) ? `<${address}|${shown}>` : joined([shown, `<${address}>`], ' ')
}

function joined(parts: readonly string[], between = '\n'): string {
  return parts.filter((it) => it !== '').join(between)
}
