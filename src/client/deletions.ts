import type { ServerObject } from './protocol.ts'

export type DeletedSeqs = (seq: number) => boolean

type DeletedRanges = readonly { readonly low: number; readonly hi?: number }[] | undefined

/** Which messages of its topic a `{pres}` or `{meta}` calls deleted. Undefined: it is about something else. */
export function deletedBy({ pres, meta }: ServerObject): DeletedSeqs | undefined {
  const ranges = pres?.what === 'del' ? (pres['delseq'] as DeletedRanges) : meta?.del?.delseq
  return ranges && ((seq) => ranges.some(({ low, hi = low + 1 }) => seq >= low && seq < hi))
}
