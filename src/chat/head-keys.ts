/**
 * False if a head, as the JSON text that its author wrote, certainly lacks `key`, which is given in quotes. Most heads then need
 * not be parsed. Letters may be written as escapes.
 */
export function mayHaveKey(head: string, key: string): boolean {
  return head.includes(key) || head.includes('\\u')
}
