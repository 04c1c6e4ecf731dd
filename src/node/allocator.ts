/** Parameters of `mallopt`, from glibc's malloc.h. */
const trimThreshold = -1
const mmapThreshold = -3
/** glibc begins with the first, and raises its thresholds towards the second as large blocks are freed, bytes. */
const smallBytes = 128 * 1024
const largeBytes = 32 * 1024 * 1024

/** Runs `freeing`, and gives the system all pages that are free then. */
export type Trim = (freeing: () => Promise<void>) => Promise<void>

/**
 * `malloc` of glibc serves buffers, LevelDB and scrypt, and keeps what they free: after a busy minute 174 MB, where 21 were in use.
 * Rejects if this process has another C library, or the optional package koffi is missing. Source: mallopt(3), malloc_trim(3).
 */
export async function loadTrim(): Promise<Trim> {
  const { default: koffi } = await import('koffi')
  const libc = koffi.load('libc.so.6')
  const mallopt = libc.func('int mallopt(int parameter, int value)')
  const mallocTrim = libc.func('int malloc_trim(size_t pad)')
  return async (freeing) => {
    // malloc_trim leaves out the ends of the arenas of threads. Those shrink when something in them is freed, down to this threshold.
    mallopt(trimThreshold, smallBytes)
    try {
      await freeing()
      mallocTrim(0)
    } finally {
      // glibc does not adapt them any more. With small ones a busy node would pay a page fault for much that it allocates.
      mallopt(mmapThreshold, largeBytes)
      mallopt(trimThreshold, largeBytes)
    }
  }
}
