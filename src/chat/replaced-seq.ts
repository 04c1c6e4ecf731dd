/**
 * The message that `head.replace` names (protocol.md 9.3). 0: none, it is no edit. Null: it is written in another way than ":12". Apps do
 * not agree on what that means: the JavaScript SDK takes "x:12th" for message 12. Also null for ":0", which they hide as an edit.
 */
export function replacedSeq(replace: unknown): number | null {
  if (!replace) return 0
  if (typeof replace !== 'string' || !/^:\d{1,15}$/.test(replace)) return null
  return Number(replace.slice(1)) || null
}
