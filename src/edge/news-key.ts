import { isTyping } from '../chat/note-command.ts'
import type { InfoEvent, PresEvent } from '../chat/event.ts'

/** Such news is kept one by one. */
export const each = 'each'
/** Such news is worthless later, so it is dropped. */
export const passing = 'passing'

/**
 * The key under which news is kept for a session that reads too slowly. Of several pieces of news
 * with one key only the last is kept. `place`: where the session would see it (`me` or the topic,
 * by the name used there).
 */
export function infoKey(place: string, { what, from }: InfoEvent): string {
  if (isTyping(what)) return passing
  if (what === 'read' || what === 'recv') return `${what} ${place} ${from}`
  return each
}

export function presKey(place: string, { what, src, seq, act }: PresEvent): string {
  switch (what) {
    case 'on':
    case 'off':
      return `on ${place} ${src}`
    case 'ua':
    case 'msg':
    case 'upd':
    case 'read':
    case 'recv':
    case 'tags':
    case 'aux':
      return `${what} ${place} ${src}`
    case 'react':
      return `${what} ${place} ${seq} ${act}`
    case 'gone':
    case 'acs':
    case 'term':
    case 'del':
      return each
  }
}
