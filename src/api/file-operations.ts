import { operation, userText } from './operation.ts'
import type { Operation } from './operation.ts'
import { Problem } from './problem.ts'

const upload = operation({
  method: 'POST',
  path: '/v1/users/{user}/files',
  scope: 'send',
  says: 'Stores the body as a file that the user sends. Name its `url` in the `attachments` of a message.',
  params: { user: userText },
  takesFile: true,
  status: 201,
  answer: {
    url: { type: 'string', description: 'for messages, pictures of users and groups, and clients' },
    etag: { type: 'string', description: 'the same for the same content' },
    expires: {
      type: 'string',
      format: 'date-time',
      description: 'then it is removed, unless a message or description names it',
    },
  },
  async run(api, { app, params, file }) {
    // The client address takes forms. Here one would be stored with its boundaries.
    if (/^multipart\/form-data\b/i.test(file.type)) {
      throw new Problem('malformed', 'send the file itself as the body, not in a form')
    }
    const user = await api.accounts.acting(app, params['user'], true)
    const kept = await api.takeFile(user, file)
    if (typeof kept === 'string') throw new Problem(kept)
    return { url: kept.url, etag: kept.etag, expires: new Date(kept.expires).toISOString() }
  },
})

export const fileOperations: readonly Operation[] = [upload]
