import type { EntityRequest } from '../chat/ask.ts'
import type { Command } from '../chat/command.ts'
import { rowOfRequest } from '../chat/entity-requests.ts'

/**
 * True if the request makes the store larger for good, and so must wait while the disks are full.
 * The little that joining a topic, marks, rights and passwords add is taken: without them nobody
 * could read, delete, or send somebody away.
 */
export function isGrowing(request: Command | EntityRequest): boolean {
  switch (request.kind) {
    case 'pub':
      return true
    case 'sub':
      return request.create !== undefined
    case 'set': {
      const { desc, tags, cred, aux } = request
      return [desc, tags, cred, aux].some((part) => part !== undefined)
    }
    case 'leave':
    case 'get':
    case 'del':
    case 'note':
      return false
    default:
      return rowOfRequest(request).grows === true
  }
}
