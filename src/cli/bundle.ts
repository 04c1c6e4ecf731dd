/** What is joined into one file; see build/bundle.mjs. */

/** Runs the command that the process was started with. */
export async function start(): Promise<void> {
  await import('./main.ts')
}

/** For the build, which keeps the code that V8 has compiled meanwhile. */
export async function rehearse(deadlineMs?: number): Promise<void> {
  const { rehearseStart } = await import('./rehearsal.ts')
  await rehearseStart(deadlineMs)
}
