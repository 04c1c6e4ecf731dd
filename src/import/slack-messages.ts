import type { ArchiveFiles } from './archive-files.ts'
import { objectsIn, textOfAttachment } from './program-attachment.ts'
import type { ProgramAttachment } from './program-attachment.ts'
import { lacking } from './archive.ts'
import type { Mentions, OldFile, OldMessage, OldReaction } from './archive.ts'
import { download } from './download.ts'
import { fromMrkdwn } from './mrkdwn.ts'
import type { RichTextWriter } from './rich-text.ts'
import { textOfBlocks } from './slack-blocks.ts'
import type { SlackBlock } from './slack-blocks.ts'

interface SlackFile {
  readonly id?: string
  /** `tombstone`: deleted. `hidden_by_limit`: too old for the plan of the workspace. `external`: elsewhere. */
  readonly mode?: string
  readonly name?: string
  readonly title?: string
  readonly mimetype?: string
  readonly url_private?: string
  readonly url_private_download?: string
  /** 0: unknown. */
  readonly original_w?: number
  readonly original_h?: number
}

export interface SlackMessage {
  readonly type?: string
  readonly subtype?: string
  readonly hidden?: boolean
  readonly user?: string
  readonly bot_id?: string
  readonly username?: string
  readonly user_profile?: { readonly display_name?: string; readonly real_name?: string }
  readonly bot_profile?: { readonly name?: string }
  readonly text?: string
  readonly ts: string
  readonly thread_ts?: string
  readonly reply_count?: number
  readonly files?: readonly SlackFile[]
  /** Of old messages. */
  readonly file?: SlackFile
  readonly comment?: { readonly user?: string; readonly comment?: string }
  readonly blocks?: readonly SlackBlock[]
  readonly attachments?: unknown
  /** `users` may be some of them only. */
  readonly reactions?: readonly {
    readonly name: string
    readonly users?: readonly string[]
    readonly count?: number
  }[]
}

interface SlackAttachment extends ProgramAttachment {
  /** Of the preview of a link, or of a message that was passed on. */
  readonly from_url?: string
  readonly is_share?: boolean
  readonly author_name?: string
  readonly blocks?: readonly SlackBlock[]
}

/** What messages refer to. */
export interface SlackNames {
  /** The users of programs, by their `bot_id`. */
  readonly bots: ReadonlyMap<string, string>
  /** The names of channels, by their ids. */
  readonly channels: ReadonlyMap<string, string>
}

/** Messages with these subtypes tell who came, went or changed something. New kinds are taken for messages. */
const events =
  /^(channel|group|message|joiner|app_conversation|tabbed_canvas)_|^(un)?pinned_|^bot_(add|remove|enable|disable)|^(tombstone|reminder_add|reply_broadcast|sh_room_shared|ekm_access_denied)$/

/** Some exporters put files in, as `__uploads/F1/plan.pdf` or `lunch/attachments/F1-plan.pdf`. */
const uploadId = /(?<=(?:^|\/)__uploads\/)[^/]+(?=\/.)|(?<=\/attachments\/)F\w+(?=-)/

export function isWritten({ type, subtype, hidden }: SlackMessage): boolean {
  return (type ?? 'message') === 'message' && hidden !== true && !events.test(subtype ?? '')
}

/** Reads messages of one export. */
export class SlackMessages {
  readonly #names: SlackNames
  readonly #files: ArchiveFiles
  /** Where the files are, by their ids. */
  readonly #uploads: ReadonlyMap<string, string>

  constructor(names: SlackNames, files: ArchiveFiles) {
    this.#names = names
    this.#files = files
    const found = files.names.map((name) => [uploadId.exec(name)?.[0], name])
    this.#uploads = new Map(found.filter((it): it is [string, string] => it[0] !== undefined))
  }

  read(message: SlackMessage): OldMessage {
    const { ts, thread_ts: thread, user_profile: profile, bot_id: bot = '', comment } = message
    const files = filesOf(message)
    const { username, bot_profile: program } = message
    // One webhook may post under several names.
    const webhook = ['bot', bot, username].filter(Boolean).join('-')
    const fromName = profile?.display_name || profile?.real_name || username || program?.name
    return {
      id: ts,
      from: message.user ?? comment?.user ?? this.#names.bots.get(bot) ?? webhook,
      ...(fromName ? { fromName } : {}),
      at: Math.floor(Number(ts) * 1_000),
      text: (people) => this.#text(message, files, people),
      hasReplies: thread === ts || (message.reply_count ?? 0) > 0,
      ...(thread === undefined || thread === ts ? {} : { replyTo: thread }),
      files: files.filter((it) => !isElsewhere(it)).map((it) => this.#file(it)),
      reactions: (message.reactions ?? []).flatMap(reactionsOf),
    }
  }

  /** Reads Slack's markup. Newer exports name channels by their ids alone. */
  text(written: string, people: Mentions): RichTextWriter {
    const named = written.replaceAll(/<#(\w+)(?:\|[^>]*)?>/g, (reference, id: string) => {
      const name = this.#names.channels.get(id)
      return name === undefined ? reference : `<#${id}|${name}>`
    })
    return fromMrkdwn(named, people)
  }

  #text(message: SlackMessage, files: readonly SlackFile[], people: Mentions): RichTextWriter {
    const { text = '', blocks = [], attachments, comment, subtype, bot_id: bot } = message
    // The `text` of a program is often only what its notice says.
    const built = bot === undefined && text !== '' ? '' : textOfBlocks(blocks)
    const isHuddle = subtype === 'huddle_thread' && text === ''
    const parts = [isHuddle ? '📞 Huddle' : (comment?.comment ?? (built || text))]
    for (const attachment of objectsIn(attachments)) parts.push(attachmentText(attachment, text))
    for (const file of files.filter(isElsewhere)) {
      const url = withoutToken(file.url_private ?? '')
      parts.push(`<${url}|${file.title ?? file.name ?? url}>`)
    }
    return this.text(parts.filter((it) => it !== '').join('\n'), people)
  }

  #file(file: SlackFile): OldFile {
    const { title, name, mimetype = 'application/octet-stream' } = file
    const { original_w: width, original_h: height } = file
    const isCanvas = mimetype.startsWith('application/vnd.slack-')
    const type = isCanvas ? 'text/html' : mimetype
    return {
      name: isCanvas ? `${title || name || 'canvas'}.html` : name || title || 'file',
      type,
      ...(width && height ? { width, height } : {}),
      ...this.#content(file, type),
    }
  }

  #content(file: SlackFile, type: string): Pick<OldFile, 'lack' | 'open'> {
    const upload = this.#uploads.get(file.id ?? '')
    const url = file.url_private_download ?? file.url_private
    if (upload !== undefined) return { open: () => this.#files.open(upload) }
    if (file.mode === 'tombstone') return lacking('deleted in Slack')
    if (url === undefined) return lacking('Slack does not give them out')
    return { open: () => download(url, type) }
  }
}

/** Its own, and those of messages that it passes on. */
function filesOf({ files, file, attachments }: SlackMessage): SlackFile[] {
  const shared = objectsIn(attachments).filter((it) => it['is_share'] === true)
  return [...objectsIn(files ?? [file]), ...shared.flatMap((it) => objectsIn(it['files']))]
}

function reactionsOf({
  name,
  users = [],
  count = users.length,
}: NonNullable<SlackMessage['reactions']>[number]): OldReaction[] {
  const unnamed = Array.from({ length: Math.max(0, count - users.length) }, () => undefined)
  return [...users, ...unnamed].map((from) => ({ from, name }))
}

/** Such as documents of Google, of which Slack has only the address. */
function isElsewhere({ mode, url_private: url }: SlackFile): boolean {
  return mode === 'external' && url !== undefined
}

/** slackdump adds its `-export-token` to the address of every file. Who reads that can fetch other files of the workspace. */
function withoutToken(url: string): string {
  return url.replaceAll(/(?<=[?&])t=xox[^&#]*&|[?&]t=xox[^&#]*(?=#|$)/g, '')
}

/** slackdump drops `is_share`. But what shows a message to which the text, `written`, has no link is no preview. */
function isPassedOn({ is_share: isShared, from_url: url = '' }: SlackAttachment, written: string) {
  const [message] = /\.slack\.com\/archives\/\w+\/p\d+/.exec(url) ?? []
  return isShared === true || (message !== undefined && !written.includes(message))
}

function attachmentText(attachment: SlackAttachment, written: string): string {
  const { from_url: url, author_name: author, text, blocks = [] } = attachment
  const isShared = isPassedOn(attachment, written)
  if (url !== undefined && !isShared) return '' // the preview of a link in the text
  const name = isShared && author ? `*${author}*` : author
  return textOfAttachment({ ...attachment, author_name: name, text: text || textOfBlocks(blocks) })
}
