export interface Closable {
  close(): Promise<void>
}

/** Closes one after the other, also behind one that fails. Rejects with the first error. */
export async function closeAll(parts: readonly Closable[]): Promise<void> {
  const errors: unknown[] = []
  for (const part of parts) await part.close().catch((error: unknown) => errors.push(error))
  if (errors.length > 0) throw errors[0]
}
