/** Why this node closes a connection. `ws` adds 1002, 1007, 1008 and 1009. */
export const closeReasons = {
  done: { code: 1000, reason: 'all is answered' },
  closed: { code: 1000, reason: 'account closed' },
  revoked: { code: 1000, reason: 'login revoked' },
  idle: { code: 1001, reason: 'idle' },
  hiDeadline: { code: 1008, reason: 'no hi in time' },
  loginDeadline: { code: 1008, reason: 'no login in time' },
  hostile: { code: 1008, reason: 'too many malformed messages' },
  unsendable: { code: 1011, reason: 'a message cannot be encoded' },
  restart: { code: 1012, reason: 'server shutdown' },
  slow: { code: 1013, reason: 'slow reader' },
} as const satisfies Record<string, { code: number; reason: string }>
