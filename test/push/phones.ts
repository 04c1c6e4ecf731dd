import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished, vi } from 'vitest'
import type { Device } from '../../src/chat/devices.ts'
import { deliverySideOf } from '../../src/node/delivery-side.ts'
import type { DeliverySide, DeliverySideDeps } from '../../src/node/delivery-side.ts'
import type { Receiver } from '../../src/partition/receiver.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { Fcm, fcmMessage } from '../../src/push/fcm.ts'
import type { Sent } from '../../src/push/push-way.ts'
import { claimDevice } from '../../src/session/devices.ts'
import { seeded } from '../group/virtual-time.ts'
import type { Client, World } from '../topic/world.ts'

const account = { project_id: 'p', client_email: 'e', private_key: 'k', token_uri: 'u' }

/** Push as each node of the world wires it. What would go to Firebase stays here. */
export class Phones {
  /** What Firebase has taken. */
  readonly got: any[] = []
  /** Firebase takes nothing meanwhile. */
  isDown = false
  /** By node, from 0. */
  readonly receivers: readonly Receiver[]
  readonly sides: readonly DeliverySide[]
  /** The facts of each warning in the log. */
  readonly warnings: object[] = []
  readonly #world: World

  constructor(world: World, settings: object = {}, options: object = {}) {
    this.#world = world
    const folder = mkdtempSync(join(tmpdir(), 'flotilla-push-'))
    const push = join(folder, 'push.json')
    const all = { fcm: { serviceAccount: 'key.json' }, ...settings }
    writeFileSync(push, JSON.stringify(all), { mode: 0o600 })
    writeFileSync(join(folder, 'key.json'), JSON.stringify(account), { mode: 0o600 })
    const firebase = vi.spyOn(Fcm.prototype, 'send')
    firebase.mockImplementation(async (_uid, { id }, notice): Promise<Sent> => {
      if (this.isDown) return { kind: 'failed', why: '503', retryAfterMs: null }
      this.got.push(fcmMessage(id, notice))
      return { kind: 'sent' }
    })
    const { time, partitions } = world
    const warn = (facts: object) => void this.warnings.push(facts)
    const logger = { ...silentLogger, warn, child: () => logger }
    const system = { clock: time, timers: time, logger, metrics: noMetrics }
    const node = { ...system, random: seeded(1), keys: { pushKey: Buffer.alloc(32, 1) } }
    const config = { options: { hooks: '', push, 'idle-timeout-ms': 60_000, ...options } }
    const sides = world.nodes.map(({ topics: { hub, owner, overhearers } }) => {
      const deps = { config, node, hub, owner, overhearers, partitions }
      return deliverySideOf(deps as unknown as DeliverySideDeps)
    })
    this.sides = sides
    this.receivers = sides.map(({ options }) => options.receivers[0]!)
    onTestFinished(() => {
      for (const side of sides) side.close()
      firebase.mockRestore()
      rmSync(folder, { recursive: true })
    })
  }

  /** The session has named the device `id` in its `{hi}`. */
  async register(client: Client, id: string, platform: string): Promise<void> {
    const device: Device = { id, platform, lang: 'en', at: this.#world.time.now(), sid: client.sid }
    const claimed = claimDevice(this.#world.node(1).hub, client, device)
    await this.#world.settle()
    await claimed
  }
}
