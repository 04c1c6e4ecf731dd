import { parseTopicName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { openGroupTopic } from '../session/open-groups.ts'

export const groupType = 'grp://'

/** The name by which a session enters a room: `grp://AbcDefGhiJk` is a group, all others are open groups. */
export function nameOfRoom(room: string): string {
  return room.startsWith(groupType) ? `grp${room.slice(groupType.length)}` : room
}

/** Null: no topic can have this name. */
export function topicOfRoom(room: string): TopicName | null {
  return room.startsWith(groupType) ? parseTopicName(nameOfRoom(room)) : openGroupTopic(room)
}

/** The room that a group is. `shown`: its public description, which has the name of an open group. */
export function roomOf(topic: TopicName, shown: unknown): string {
  const { fn } = (shown ?? {}) as { readonly fn?: unknown }
  return typeof fn === 'string' && openGroupTopic(fn) === topic ? fn : groupType + topic.slice(3)
}
