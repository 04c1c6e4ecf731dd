/**
 * What a report says, for people. The console in the browser and `flotilla admin reports` use it, so this file
 * must need nothing else at run time.
 *
 * Stock apps send Drafty without a text, and attach `{action, target}`. Anybody may send anything else: that is shown as JSON.
 */
export function reportText(content: unknown): string {
  if (typeof content === 'string') return content
  const { txt, ent } = fieldsOf(content)
  const text = typeof txt === 'string' ? txt.trim() : ''
  const attached = Array.isArray(ent) ? ent.map(attachedText) : []
  return [text, ...attached].filter((part) => part !== '').join(' · ') || JSON.stringify(content)
}

/** Empty for what is no attached JSON, such as a link or the bytes of a picture. */
function attachedText(entity: unknown): string {
  const { val } = fieldsOf(fieldsOf(entity)['data'])
  if (typeof val !== 'object' || val === null) return ''
  const { action, target, ...rest } = fieldsOf(val)
  if (typeof action !== 'string' || typeof target !== 'string') return JSON.stringify(val)
  const more = Object.keys(rest).length === 0 ? '' : ` ${JSON.stringify(rest)}`
  return `${action}: ${target}${more}`
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {}
}
