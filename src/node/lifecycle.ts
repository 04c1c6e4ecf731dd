import { BrokenInvariant } from '../assert.ts'
import { NewerFormat } from '../errors.ts'
import { ConfigRefused } from '../config/cluster-file.ts'
import { cureOf, withCure } from '../config/machine-cure.ts'
import { SeedMismatch } from '../meta/seed.ts'
import type { Logger } from '../ports.ts'
import { Expelled } from './expelled.ts'

/** One step of a start or a stop. Plans are data, so that `serve --explain` can print them. */
export interface LifecycleStep {
  readonly name: string
  readonly says: string
  /** Above: a start fails, and a stop goes on with the next step. */
  readonly deadlineMs: number
  run(): Promise<void> | void
}

/** A start failed at this step. The cause is what the step threw. */
export class StepFailed extends Error {
  override readonly name = 'StepFailed'

  constructor(step: string, cause: unknown) {
    super(`start step "${step}" failed: ${withCure(cause)}`, { cause })
  }
}

/** Runs the steps in order. Throws StepFailed at the first one that fails or takes too long. */
export async function runStartPlan(steps: readonly LifecycleStep[], log: Logger): Promise<void> {
  for (const step of steps) {
    const began = performance.now()
    try {
      await withDeadline(step)
    } catch (error) {
      throw new StepFailed(step.name, error)
    }
    log.debug({ step: step.name, ms: Math.round(performance.now() - began) }, 'start step done')
  }
}

/**
 * Runs every step in order, even if earlier ones fail. Returns how many failed or took too long.
 */
export async function runStopPlan(steps: readonly LifecycleStep[], log: Logger): Promise<number> {
  let failed = 0
  for (const step of steps) {
    try {
      await withDeadline(step)
    } catch (error) {
      failed++
      log.warn({ step: step.name, error: textOf(error) }, 'stop step failed')
    }
  }
  return failed
}

/** What this needs of the process. Tests bring their own. */
export interface LifecycleDeps {
  on(event: 'SIGTERM' | 'SIGINT' | 'SIGHUP', listener: () => void): unknown
  on(event: 'uncaughtException' | 'unhandledRejection', listener: (error: unknown) => void): unknown
  exit(code: number): void
}

export const exitForced = 1
export const exitFatal = 70
/**
 * The data is of a newer format, or the cluster has begun to write one. Starting this version again
 * will not help.
 */
export const exitFormat = 7
/** The cluster refuses this node for good. Starting it again with the same folder will not help. */
export const exitExpelled = 8
/** Starting the node again with the same configuration will not help. */
export const exitConfig = 3

const lastingFaults = {
  config: { code: exitConfig, says: 'its configuration cannot be used' },
  format: { code: exitFormat, says: 'it is older than its data' },
  expelled: { code: exitExpelled, says: 'the cluster refuses it' },
} as const

/** What every later start would meet as well, whether it shows during the start or after it. */
export function lastingFault(error: unknown): keyof typeof lastingFaults | null {
  if (error instanceof ConfigRefused || error instanceof SeedMismatch) return 'config'
  if (error instanceof Expelled) return 'expelled'
  return error instanceof NewerFormat ? 'format' : null
}

/**
 * The first SIGTERM or SIGINT begins an orderly stop. A second one ends the process at once with
 * code 1. A bug (a broken invariant, an uncaught exception, an unhandled rejection) is logged and
 * ends the process with code 70: a node never goes on with doubtful state (P11), and what it has
 * acknowledged is on disk already.
 */
export class Lifecycle {
  readonly #deps: LifecycleDeps
  readonly #log: Logger
  readonly #mayForce: boolean
  #stop: ((why: string) => Promise<number>) | undefined
  #signals = 0
  #ended = false

  /** `mayForce` false: a second signal changes nothing. */
  constructor(deps: LifecycleDeps, log: Logger, mayForce = true) {
    this.#deps = deps
    this.#log = log
    this.#mayForce = mayForce
    deps.on('SIGTERM', () => this.signal('SIGTERM'))
    deps.on('SIGINT', () => this.signal('SIGINT'))
    deps.on('uncaughtException', (error) => {
      if (!isForgottenFile(error)) return this.fatal(error)
      log.error(
        { error: error.message },
        'a file was left open, and is closed now. Please report this',
      )
    })
    deps.on('unhandledRejection', (error) => this.fatal(error))
  }

  /**
   * Sets what an orderly stop does. It resolves with the exit code. Before this is set, a signal
   * ends the process.
   */
  onStop(stop: (why: string) => Promise<number>): void {
    this.#stop = stop
  }

  /** Programs that renew certificates send SIGHUP, often to all nodes at once. */
  ignoreHangUps(): void {
    const says = 'SIGHUP changes nothing; new certificates are taken without it'
    this.#deps.on('SIGHUP', () => this.#log.info({}, says))
  }

  /** A signal came, or something else that asks for a stop. `why` names it. */
  signal(why: string): void {
    if (this.#ended) return
    this.#signals++
    if (this.#signals === 1 && this.#stop !== undefined) {
      this.#log.info({ why }, 'stopping; a second signal forces')
      this.#stop(why).then(
        (code) => this.#end(code),
        (error: unknown) => this.fatal(error),
      )
      return
    }
    if (this.#signals > 1 && !this.#mayForce) return
    this.#log.warn({ why }, 'forced to stop')
    this.#end(exitForced)
  }

  /** Ends the process, because its state is in doubt. */
  fatal(error: unknown): void {
    if (this.#ended) return
    if (error instanceof Expelled) {
      this.#expelled(error)
      return
    }
    const broken = error instanceof BrokenInvariant ? { invariant: error.id, seen: error.seen } : {}
    const stack = error instanceof Error ? error.stack : undefined
    const fault = lastingFault(error)
    const { code, says } =
      fault === null ? { code: exitFatal, says: 'its state is in doubt' } : lastingFaults[fault]
    this.#log.error(
      { fatal: true, ...broken, error: textOf(error), cure: cureOf(error), stack },
      `this node stops: ${says}`,
    )
    this.#end(code)
  }

  /**
   * A node that was removed tells its clients to move, and stops in order. A node whose disk is not
   * what it was may be alone in a cluster of its own making, so it ends at once.
   */
  #expelled(error: Expelled): void {
    if (this.#signals > 0) return
    this.#signals++
    const { reason, message } = error
    this.#log.error({ reason, error: message }, 'this node stops: the cluster refuses it')
    const end = (): void => this.#end(exitExpelled)
    if (this.#stop === undefined || reason !== 'removed') end()
    else this.#stop(reason).then(end, end)
  }

  #end(code: number): void {
    if (this.#ended) return
    this.#ended = true
    this.#deps.exit(code)
  }
}

/** Rejects when the time is over. The step itself is not stopped. */
export async function withDeadline(step: Pick<LifecycleStep, 'deadlineMs' | 'run'>): Promise<void> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`not done within ${step.deadlineMs} ms`)),
      step.deadlineMs,
    )
  })
  try {
    await Promise.race([Promise.resolve(step.run()), late])
  } finally {
    clearTimeout(timer)
  }
}

/** The message and its causes, for example `the log cannot be written: EIO: i/o error, write`. */
function textOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const { message, cause } = error
  return cause instanceof Error && !message.includes(cause.message)
    ? `${message}: ${textOf(cause)}`
    : message
}

/**
 * Node throws this from no code of ours when it collects a file that nobody has closed. It has closed the file by then, and no
 * state is in doubt. If a client found a way to leave one open, it could otherwise end every node.
 */
function isForgottenFile(error: unknown): error is Error {
  return (
    error instanceof Error &&
    (error as NodeJS.ErrnoException).code === 'ERR_INVALID_STATE' &&
    error.message.startsWith('A FileHandle object was closed during garbage collection')
  )
}
