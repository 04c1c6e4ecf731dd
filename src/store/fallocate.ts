import { promisify } from 'node:util'

/**
 * Gives an open file space for so many bytes from `offset` on, without writing them, and makes it that long.
 * False: the file system cannot do that, or has no space. The file may have got some of it then.
 */
export type Fallocate = (fd: number, offset: number, bytes: number) => Promise<boolean>

/** Node has no such call. Rejects if this process has no glibc, or the optional package koffi is missing. Source: fallocate(2). */
export async function loadFallocate(): Promise<Fallocate> {
  const { default: koffi } = await import('koffi')
  const libc = koffi.load('libc.so.6')
  const call = libc.func('int fallocate64(int fd, int mode, int64_t offset, int64_t bytes)')
  const inThread = promisify(call.async)
  return async (fd, offset, bytes) => (await inThread(fd, 0, offset, bytes)) === 0
}
