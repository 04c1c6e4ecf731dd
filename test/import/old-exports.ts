import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { crc32 } from 'node:zlib'

/** Files of an export by their paths; objects become JSON. */
export type ExportFiles = Readonly<Record<string, Buffer | string | object>>

const png = Buffer.from(
  'iVBORw0KGgoAAAANSUhEUgAAAAMAAAACCAIAAAASFvFNAAAAFUlEQVR4nGP4z8DwHwgYGBj+M0AAABz4A/5bT8LqAAAAAElFTkSuQmCC',
  'base64',
)

/** A workspace of Slack as its administrators export it. `files`: where its files can be fetched. */
export function slackExport(files: string): ExportFiles {
  const say = (ts: string, user: string, text: string, more = {}): object => {
    return { type: 'message', user, text, ts, ...more }
  }
  return {
    'users.json': [
      { id: 'U1', name: 'ann.lee', real_name: 'Ann Lee', profile: { email: 'ann@example.org' } },
      { id: 'U2', name: 'ben', profile: { display_name: 'Ben', email: 'ben@example.org' } },
      { id: 'U3', name: 'carla', deleted: true, profile: { real_name: 'Carla' } },
    ],
    'channels.json': [
      {
        id: 'C1',
        name: 'lunch',
        creator: 'U2',
        members: ['U1', 'U2'],
        purpose: { value: 'Who is hungry?' },
      },
    ],
    'dms.json': [{ id: 'D1', members: ['U1', 'U2'] }],
    'lunch/2021-03-02.json': [
      say('1614700000.000300', 'U1', 'Yes!', { thread_ts: '1614600000.000100' }),
      say('1614700000.000200', 'U2', '', {
        files: [
          {
            name: 'menu.png',
            mimetype: 'image/png',
            original_w: 3,
            original_h: 2,
            url_private_download: `${files}/menu.png?t=xoxe-1`,
          },
          { name: 'gone.pdf', mimetype: 'application/pdf', url_private: `${files}/gone.pdf` },
        ],
      }),
    ],
    'lunch/2021-03-01.json': [
      say('1614600000.000100', 'U3', '*Pizza* today, <@U2>? :pizza:', {
        thread_ts: '1614600000.000100',
        reply_count: 1,
      }),
      say('1614600001.000000', 'U2', '<@U2> has joined the channel', { subtype: 'channel_join' }),
      {
        type: 'message',
        subtype: 'bot_message',
        bot_id: 'B1',
        username: 'Weather',
        text: 'Sunny',
        ts: '1614600002.000000',
      },
    ],
    'D1/2021-03-01.json': [say('1614600009.000000', 'U2', 'Psst &amp; co')],
  }
}

export const pictureBytes = png

/** What `mmctl export create` writes, with its attachments. */
export function mattermostExport(): ExportFiles {
  const teams = [{ name: 'core', channels: [{ name: 'town-square' }] }]
  const post = { team: 'core', channel: 'town-square' }
  const lines = [
    { type: 'version', version: 1 },
    { type: 'team', team: { name: 'core', display_name: 'Core' } },
    {
      type: 'channel',
      channel: { team: 'core', name: 'town-square', display_name: 'Town Square', type: 'O' },
    },
    { type: 'user', user: { username: 'ann', nickname: 'Ann', teams } },
    { type: 'user', user: { username: 'ben', first_name: 'Ben', last_name: 'Ott', teams } },
    {
      type: 'post',
      post: {
        ...post,
        user: 'ben',
        message: 'Second, @ann.',
        create_at: 1_600_000_002_000,
        attachments: [{ path: '20200913/x/dot.png' }],
      },
    },
    {
      type: 'post',
      post: {
        ...post,
        user: 'ann',
        message: '**First**\n\n- one\n- two',
        create_at: 1_600_000_001_000,
        replies: [{ user: 'ben', message: 'Third', create_at: 1_600_000_003_000 }],
      },
    },
    {
      type: 'post',
      post: {
        ...post,
        user: 'ben',
        type: 'system_join_channel',
        message: 'ben joined',
        create_at: 1,
      },
    },
    {
      type: 'direct_post',
      direct_post: {
        channel_members: ['ben', 'ann'],
        user: 'ann',
        message: 'Hi',
        create_at: 1_600_000_004_000,
      },
    },
  ]
  return {
    'import.jsonl': `${lines.map((line) => JSON.stringify(line)).join('\n')}\n`,
    'data/20200913/x/dot.png': png,
  }
}

/** An export of Mattermost with these lines. */
export function mattermostLines(...lines: object[]): ExportFiles {
  return { 'import.jsonl': lines.map((line) => JSON.stringify(line)).join('\n') }
}

export function writeFolder(to: string, files: ExportFiles): string {
  for (const [name, content] of Object.entries(files)) {
    const path = join(to, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, bytesOf(content))
  }
  return to
}

/** A zip without compression. */
export function writeZip(to: string, files: ExportFiles): string {
  const parts: Buffer[] = []
  const index: Buffer[] = []
  let at = 0
  for (const [name, content] of Object.entries(files)) {
    const bytes = bytesOf(content)
    const path = Buffer.from(name)
    const common = Buffer.alloc(26)
    common.writeUInt16LE(20, 0)
    common.writeUInt32LE(crc32(bytes), 10)
    common.writeUInt32LE(bytes.length, 14)
    common.writeUInt32LE(bytes.length, 18)
    common.writeUInt16LE(path.length, 22)
    const local = Buffer.concat([Buffer.from('PK\x03\x04'), common, path, bytes])
    const behind = Buffer.alloc(14)
    behind.writeUInt32LE(at, 10)
    const made = Buffer.from([20, 0])
    index.push(Buffer.concat([Buffer.from('PK\x01\x02'), made, common, behind, path]))
    parts.push(local)
    at += local.length
  }
  const all = Buffer.concat(index)
  const end = Buffer.alloc(22)
  end.write('PK\x05\x06', 'latin1')
  end.writeUInt16LE(index.length, 8)
  end.writeUInt16LE(index.length, 10)
  end.writeUInt32LE(all.length, 12)
  end.writeUInt32LE(at, 16)
  writeFileSync(to, Buffer.concat([...parts, all, end]))
  return to
}

function bytesOf(content: Buffer | string | object): Buffer {
  if (Buffer.isBuffer(content)) return content
  return Buffer.from(typeof content === 'string' ? content : JSON.stringify(content))
}
