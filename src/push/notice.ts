import type { Json } from '../chat/command.ts'
import { editedBy } from '../chat/edits.ts'
import type { StoredMessage } from '../chat/message-row.ts'
import { plainText, shortened } from '../chat/plain-text.ts'

/** Characters of a notice, and of what it is made from. */
const maxText = 128
const maxRead = 4_096
const maxTitle = 64
/** Push services take 4,096 bytes, and one character may have hundreds. Above so many in the mean, as JSON: fewer characters. */
const maxBytesPerCharacter = 6
/** What is passed on of a head. Anything else is left out. */
const headWord = /^[ -~]{0,128}$/

/** What a device shows about a message. */
export interface Notice {
  /**
   * Missing: it is about a message. `sub`: somebody has brought the user into the topic, whose last message is `seq`.
   * `read`: the user has read up to `seq`. `call-end`: the call `seq` rings no longer. These two show nothing.
   */
  readonly what?: 'sub' | 'read' | 'call-end'
  /** The same for each attempt, so that a receiver can recognise a repetition. */
  readonly id: string
  /** By the name that the user knows. A later notice about the same topic replaces this one. */
  readonly topic: string
  readonly seq: number
  /** Who wrote; '' for channels and the system. */
  readonly from: string
  /** When, ms. */
  readonly at: number
  readonly title: string
  /** '' if notices hold no content here. */
  readonly text: string
  /** If `text` begins with who wrote: the rest of it. */
  readonly content?: string
  /** Messages that the user has not read, in this topic and in all. */
  readonly unread: number
  readonly badge: number
  /** Of the message's head, as apps expect them (protocol.md 9.6). */
  readonly mime?: string
  readonly webrtc?: string
}

export function isSilent({ what }: Notice): boolean {
  return what !== undefined && what !== 'sub'
}

/** What the head of a message says to a notice. */
export interface HeadFacts {
  readonly mime?: string
  readonly webrtc?: string
  /** It replaces an earlier message, of which people have heard. */
  readonly isEdit: boolean
}

export function headFacts({ head }: StoredMessage): HeadFacts {
  if (head === null) return { isEdit: false }
  const { mime, webrtc } = JSON.parse(head) as Record<string, unknown>
  return {
    ...(typeof mime === 'string' && headWord.test(mime) ? { mime } : {}),
    ...(typeof webrtc === 'string' && headWord.test(webrtc) ? { webrtc } : {}),
    isEdit: editedBy(head) !== 0,
  }
}

/** `fn` of what a user or group shows, '' if there is none. */
export function shownName(shown: Json | undefined): string {
  const isCard = typeof shown === 'object' && shown !== null && !Array.isArray(shown)
  const name = isCard ? (shown as { readonly fn?: Json }).fn : undefined
  return typeof name === 'string' ? onOneLine(name, maxTitle) : ''
}

function onOneLine(text: string, limit: number): string {
  const line = text.slice(0, maxRead).replaceAll(/\s+/gu, ' ').trim()
  for (let most = limit; most > 0; most >>= 1) {
    const short = shortened(line, most)
    if (Buffer.byteLength(JSON.stringify(short)) <= limit * maxBytesPerCharacter) return short
  }
  return '…'
}

/** Title and text: the group with "who: what", or the other one with what they wrote. */
export function wording(
  content: string,
  group: string | null,
  sender: string,
): Pick<Notice, 'title' | 'text' | 'content'> {
  const text = onOneLine(plainText(JSON.parse(content), true) ?? '', maxText)
  if (group === null) return { title: sender, text }
  if (sender === '') return { title: group, text }
  return { title: group, text: `${sender}: ${text}`, content: text }
}

/** Titles that name nobody, by language. */
const plainTitles = {
  en: { message: 'New message', chat: 'New chat' },
  de: { message: 'Neue Nachricht', chat: 'Neuer Chat' },
  es: { message: 'Mensaje nuevo', chat: 'Chat nuevo' },
  fr: { message: 'Nouveau message', chat: 'Nouvelle discussion' },
  ru: { message: 'Новое сообщение', chat: 'Новый чат' },
}

export function plainTitle(lang: string, about: 'message' | 'chat' = 'message'): string {
  const language = lang.toLowerCase().split(/[-_]/)[0] ?? ''
  const known = Object.hasOwn(plainTitles, language) ? language : 'en'
  return plainTitles[known as keyof typeof plainTitles][about]
}

/** Says only that something is unread. */
export function withoutText({ id, topic, seq, at, unread, badge }: Notice, lang: string): Notice {
  return { id, topic, seq, from: '', at, title: plainTitle(lang), text: '', unread, badge }
}
