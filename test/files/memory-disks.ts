/** What a file holds. It lives on in open handles when it is renamed or removed. */
interface Content {
  bytes: Buffer
}

/** By the first part of a path. Calls for a disk that is not here never end, as those of a process that has died. */
export const disks = new Map<string, Map<string, Content>>()

/** Each sync waits for it. */
export const syncs = { ended: Promise.resolve() }

async function find(path: string): Promise<[disk: Map<string, Content>, name: string]> {
  const [root = '', ...rest] = path.split('/')
  const disk = disks.get(root)
  return disk === undefined ? new Promise(() => {}) : [disk, rest.join('/')]
}

async function contentOf(path: string): Promise<Content> {
  const [disk, name] = await find(path)
  const content = disk.get(name)
  if (content === undefined) throw Object.assign(new Error(`no ${path}`), { code: 'ENOENT' })
  return content
}

async function writeFile(path: string): Promise<void> {
  const [disk, name] = await find(path)
  disk.set(name, { bytes: Buffer.alloc(0) })
}

/** As much of `node:fs/promises` as copies need. It has no folders, and loses nothing that was written. */
export const memoryFs = {
  writeFile,
  lstat: contentOf,
  async open(path: string, flags: string) {
    if (flags === 'wx') await writeFile(path)
    const content = await contentOf(path)
    return {
      stat: async () => ({ size: content.bytes.length }),
      read: async (into: Buffer, at: number, length: number, from: number) => ({
        bytesRead: content.bytes.copy(into, at, from, from + length),
      }),
      async writev(chunks: Uint8Array[]) {
        const before = content.bytes.length
        content.bytes = Buffer.concat([content.bytes, ...chunks])
        return { bytesWritten: content.bytes.length - before }
      },
      async close() {},
    }
  },
  async rename(from: string, to: string) {
    const content = await contentOf(from)
    const [[disk, before], [, after]] = await Promise.all([find(from), find(to)])
    disk.delete(before)
    disk.set(after, content)
  },
  async rm(path: string) {
    const [disk, name] = await find(path)
    for (const it of disk.keys()) if (it === name || it.startsWith(`${name}/`)) disk.delete(it)
  },
  async readdir(path: string) {
    const [disk, name] = await find(path)
    const folder = name === '' ? '' : `${name}/`
    const below = [...disk.keys()].filter((it) => it.startsWith(folder))
    return [...new Set(below.map((it) => it.slice(folder.length).split('/')[0]))]
  },
}
