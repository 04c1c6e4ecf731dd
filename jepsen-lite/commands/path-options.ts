export const storeOption = {
  type: 'string',
  default: 'jepsen-lite/store',
  describe: 'folder of all runs',
} as const

export const serverOption = {
  type: 'string',
  describe: 'program of the server; missing: the one built beside this',
} as const
