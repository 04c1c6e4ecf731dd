const otherUser =
  'This user may not do that. Run it as the user of the node (sudo -u flotilla), or give that user the file (chown)'
const noRoom = 'Make room on that disk (df -h, df -i, quota), and start it again'

/** What helps when the machine refuses something, by the code of its error. */
const cures: Readonly<Record<string, string>> = {
  EACCES: otherUser,
  EPERM: otherUser,
  ENOSPC: noRoom,
  EDQUOT: noRoom,
  EMFILE:
    'This process may open no more files. Raise the limit (ulimit -n 65536, or LimitNOFILE of the service), and start it again',
  ENFILE:
    'This machine may open no more files. End the program that holds them, or raise fs.file-max, and start it again',
  EROFS:
    'Nobody can write there. If the disk has become read-only, see dmesg. Otherwise name another folder; a service of systemd writes where ReadWritePaths says',
  EADDRINUSE: 'Does this node run already? If not, another program listens there',
  EADDRNOTAVAIL:
    'This machine has no such address. Is this its own node (--node)? In a container or behind NAT, `listen` says where to listen',
}

/** LevelDB has no codes for these. Its message ends with the words of the system. */
const codesByWords: Readonly<Record<string, string>> = {
  'Permission denied': 'EACCES',
  'Too many open files': 'EMFILE',
  'Too many open files in system': 'ENFILE',
  'Read-only file system': 'EROFS',
}

/** For the error or one of its causes. Undefined: nothing is known that helps. */
export function cureOf(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null) return undefined
  const { code, message, cause } = error as Partial<NodeJS.ErrnoException>
  const named = code === 'LEVEL_IO_ERROR' ? codesByWords[message?.split(': ').at(-1) ?? ''] : code
  return cures[String(named)] ?? cureOf(cause)
}

/** The message of an error, with what helps if the machine refused something. */
export function withCure(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const cure = cureOf(error)
  const isSaid = cure === undefined || error.message.includes(cure)
  return isSaid ? error.message : `${error.message}. ${cure}`
}
