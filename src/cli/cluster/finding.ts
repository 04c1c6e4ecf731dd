import { harmless } from '../harmless.ts'

/** `bad`: something does not work, or will not when the next node dies. `care`: it works, look at it. */
export type Grade = 'good' | 'care' | 'bad'

export interface Finding {
  readonly what: string
  readonly grade: Grade
  readonly says: string
  /** What to do about it. Empty if all is well. */
  readonly cure: string
}

/** `wrong` says what is wrong with one node; empty or false: nothing. */
export function finding<T extends { readonly name: string }>(
  what: string,
  grade: Grade,
  nodes: readonly T[],
  wrong: (node: T) => string | false,
  { good, cure }: { readonly good: string; readonly cure: string },
): Finding {
  const complaints = nodes.flatMap((node) => {
    const says = wrong(node)
    return says === false || says === '' ? [] : [`${node.name}: ${harmless(says)}`]
  })
  if (complaints.length === 0) return { what, grade: 'good', says: good, cure: '' }
  return { what, grade, says: complaints.join('\n'), cure }
}
