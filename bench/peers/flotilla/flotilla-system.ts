import { openTarget } from '../../cluster/bench-target.ts'
import type { BenchSession } from '../../load/bench-session.ts'
import { BenchUsers } from '../../load/bench-users.ts'
import type { Connection, System } from '../system.ts'

export interface FlotillaVariant {
  readonly build?: string | undefined
  readonly runtime?: string | undefined
  readonly isTls?: boolean
}

/**
 * Flotilla as `npm run bench -- publish` starts it: real processes without rate limits, and one group
 * topic. `build`: another checkout, whose server it is; a row of its own. `runtime`: the Node that runs the servers. `isTls`: clients and nodes talk by
 * TLS.
 */
export function flotillaSystem({ build, runtime, isTls = false }: FlotillaVariant = {}): System {
  return {
    name: nameOf({ build, runtime, isTls }),
    acknowledges: 'on disk (fdatasync) at a majority',
    delivers: 'on disk (fdatasync) at a majority',
    needs: [],
    start: async ({ folder, nodes }) => {
      const own = { config: undefined, dir: undefined, tmp: folder, keep: false }
      const target = await openTarget({ ...own, nodes, build, runtime, isTls })
      try {
        // To hash the passwords of 1,000 subscribers would take longer than the round itself.
        const users = BenchUsers.anonymous(target.urls, Infinity)
        const topic = await users.newTopic(0)
        // Each open connection has a user of its own, because publishers and subscribers join differently. Later rounds have the
        // same users: otherwise the group would grow.
        let open = 0
        return {
          pids: () => target.pids(),
          connect: async (node) => {
            const session = await users.connect(node, open++)
            return new FlotillaConnection(session, topic, () => open--)
          },
          stop: () => target.close(),
        }
      } catch (error) {
        await target.close()
        throw error
      }
    },
  }
}

/** How another build is asked for: `--systems flotilla=../older`. */
export const otherBuild = 'flotilla='
/** How another Node is: `--systems flotilla,flotilla@/usr/bin/node`. */
export const otherRuntime = 'flotilla@'

function nameOf({ build, runtime, isTls }: FlotillaVariant): string {
  if (build !== undefined) return `${otherBuild}${build}`
  if (runtime !== undefined) return `${otherRuntime}${runtime}`
  return isTls === true ? 'flotilla-tls' : 'flotilla'
}

class FlotillaConnection implements Connection {
  readonly #session: BenchSession
  readonly #topic: string
  readonly #onClose: () => void

  constructor(session: BenchSession, topic: string, onClose: () => void) {
    this.#session = session
    this.#topic = topic
    this.#onClose = onClose
  }

  async publish(body: string): Promise<void> {
    if (this.#session.attached.get(this.#topic)?.ok !== true) {
      await this.#session.attachToWrite(this.#topic)
    }
    await this.#session.publish(this.#topic, body)
  }

  subscribe(onBody: (bytes: Buffer) => void): Promise<void> {
    this.#session.onData = onBody
    return this.#session.attach(this.#topic)
  }

  close(): void {
    this.#session.destroy()
    this.#onClose()
  }
}
