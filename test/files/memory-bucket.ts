import type { S3Settings } from '../../src/files/bucket.ts'

/** Brings a request to the bucket, and its answer back. */
export type Line = <T>(request: (objects: Map<string, Buffer>) => T) => Promise<T>

export class BucketFailed extends Error {}

/** Stands in for the one of src/files/bucket.ts, whose requests take real time. The settings bring its line. */
export class Bucket {
  readonly failure = ''
  readonly #line: Line

  constructor({ line }: S3Settings & { line: Line }) {
    this.#line = line
  }

  put(key: string, content: Uint8Array): Promise<void> {
    return this.#line((objects) => void objects.set(key, Buffer.from(content)))
  }

  async *read(key: string, from: number, to: number): AsyncGenerator<Uint8Array> {
    const part = await this.readPart(key, from, to)
    if (part === null) throw new BucketFailed(`no ${key}`)
    yield part
  }

  readWhole(key: string): Promise<Buffer | null> {
    return this.readPart(key, 0, Infinity)
  }

  readPart(key: string, from: number, to: number): Promise<Buffer | null> {
    return this.#line((objects) => objects.get(key)?.subarray(from, to) ?? null)
  }

  list(prefix: string): Promise<string[]> {
    return this.#line((objects) => [...objects.keys()].filter((it) => it.startsWith(prefix)))
  }

  remove(key: string): Promise<void> {
    return this.#line((objects) => void objects.delete(key))
  }
}

export const lostObjectCure = 'Put the object back'
