import { isRequestOf } from './entity-requests.ts'
import type { EntityRequest } from './ask.ts'
import type { FileUsage } from './file-request.ts'
import type { Entity, EntityResult, Env, Row } from './entity.ts'
import type { Fact } from './fact.ts'
import type { Outcome, Write } from './outcome.ts'
import { draft, replies, respond } from './replies.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import { tables } from './tables.ts'

/**
 * How much a user or the cluster stores in files (`use:usr…`, `use:all`). Manifests report to it.
 */
export class Usage implements Entity {
  readonly name: string
  #usage: FileUsage = { files: 0, bytes: 0 }
  #dirty = false

  constructor(name: string, rows: readonly Row[]) {
    this.name = name
    const row = rows[0]
    if (row !== undefined) this.#usage = fromJsonRow(row.value) as FileUsage
  }

  evaluate(): Outcome {
    return draft(replies.topicNotFound)
  }

  ask(ask: EntityRequest, _env: Env): EntityResult {
    if (!isRequestOf('usage', ask)) return respond(null)
    ask.kind satisfies 'file-usage'
    return respond(this.#usage)
  }

  fact(fact: Fact): EntityResult {
    if (fact.kind === 'file-usage') {
      const { files, bytes } = this.#usage
      this.#usage = { files: files + fact.files, bytes: bytes + fact.bytes }
      this.#dirty = true
    }
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    if (!this.#dirty) return []
    this.#dirty = false
    const value = this.#usage.files === 0 ? null : jsonRow(this.#usage)
    return [{ table: tables.self, key: new Uint8Array(0), value }]
  }

  weight(): number {
    return 300
  }
}
