import { stat } from 'node:fs/promises'
import { X509Certificate } from 'node:crypto'
import {
  certificateEnd,
  certificateRemarks,
  clientCertificate,
  peerCertificate,
  readCertificate,
  readCertificateInBackground,
} from '../config/certificates.ts'
import type { CertificateFiles } from '../config/certificates.ts'
import { ConfigRefused } from '../config/cluster-file.ts'
import { notPastExit } from '../config/not-past-exit.ts'
import type { OptionName, Options } from '../config/options.ts'
import { tryLink } from '../config/trial-link.ts'
import type { PeerTls } from '../peer/transport.ts'
import type {
  Cancel,
  CertificateSource,
  Clock,
  Gauge,
  Logger,
  Metrics,
  Timers,
  TlsCredentials,
} from '../ports.ts'

/** How often the files are looked at, ms. Not told by the system: mounted files are often swapped by a link. */
const lookMs = 5_000
/** The log tells of a look that is still under way when so many were due. Nothing can end it. */
const silentLooks = 3

/** The certificates that the options of a node name. */
export interface NodeCertificates {
  /** Undefined: clients are served without TLS. */
  readonly client: CertificateSource | undefined
  /** Undefined: links between nodes are not encrypted. */
  readonly peer: PeerTls | undefined
  /** When other nodes stop accepting the one in use, ms since 1970. Null: there is none. */
  peerEnds(): number | null
  /** Why other nodes would not accept what is in the files now. Undefined: nothing is known against it. */
  peerFault(): string | undefined
  /** Why the files for clients cannot be used as they are now. Undefined: nothing is known against them. */
  clientFault(): string | undefined
  close(): void
}

/** Throws ConfigRefused. */
export function certificatesOf(
  options: Options,
  deps: CertificateWatchDeps & { readonly metrics: Metrics },
): NodeCertificates {
  const has = { client: options['client-tls-cert'] !== '', peer: options['peer-tls'] !== 'off' }
  const client = has.client ? new CertificateWatch(options, clientCertificate, deps) : undefined
  const peer = has.peer ? new CertificateWatch(options, peerCertificate, deps) : undefined
  showEnd(
    client,
    deps.metrics.gauge(
      'client_certificate_end_timestamp_seconds',
      'When the certificate for clients ends; 0: there is none',
    ),
  )
  showEnd(
    peer,
    deps.metrics.gauge(
      'peer_certificate_end_timestamp_seconds',
      'When the certificate for other nodes ends, or its authority if that is earlier; 0: there is none',
    ),
  )
  return {
    client,
    peer: peer && { credentials: peer, isRequired: options['peer-tls'] === 'required' },
    peerEnds: () => peer?.ends ?? null,
    peerFault: () => peer?.fault,
    clientFault: () => client?.fault,
    close: () => {
      client?.close()
      peer?.close()
    },
  }
}

function showEnd(watch: CertificateWatch | undefined, gauge: Gauge): void {
  const show = (): void => gauge.set((watch?.ends ?? 0) / 1_000)
  show()
  watch?.onChange(show)
}

export interface CertificateWatchDeps {
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
}

/**
 * The certificate of one address of this node, read again when its files change. A new one that cannot be
 * used, or is not valid now, is refused with a line in the log, and the old one stays. It is tried again at
 * each look, because its time may come. At the start there is no old one: it throws ConfigRefused for files that
 * cannot be read, and only tells of the rest.
 */
export class CertificateWatch implements CertificateSource {
  readonly #options: Options
  readonly #files: CertificateFiles
  readonly #deps: CertificateWatchDeps
  readonly #listeners: ((fresh: TlsCredentials) => void)[] = []
  readonly #cancel: Cancel
  #current: TlsCredentials
  #ends: number
  /** What the files looked like when they were taken, and when they were looked at last. */
  #read = ''
  #seen = ''
  /** The files and the reason of the last refusal, so that it is logged once. */
  #refusal = ''
  #fault: string | undefined
  /** Looks that were due since the one that is under way has begun, with that one. */
  #looks = 0

  constructor(options: Options, files: CertificateFiles, deps: CertificateWatchDeps) {
    this.#options = options
    this.#files = files
    this.#deps = deps
    this.#current = readCertificate(options, files)
    this.#ends = certificateEnd(this.#current)
    this.#tell('certificate in use')
    this.#cancel = deps.timers.every(lookMs, () => void this.look())
  }

  current(): TlsCredentials {
    return this.#current
  }

  /** Of the one in use, ms since 1970. */
  get ends(): number {
    return this.#ends
  }

  /** Why the files were refused at the last look. */
  get fault(): string | undefined {
    return this.#fault
  }

  onChange(listener: (fresh: TlsCredentials) => void): void {
    this.#listeners.push(listener)
  }

  close(): void {
    this.#cancel()
  }

  /**
   * Looks at the files. They are read when they have stayed as they are since the last look: certificate
   * and key are rarely replaced in one step.
   */
  async look(): Promise<void> {
    if (++this.#looks === 1) {
      await notPastExit(this.#look(), `the file of ${this.#files.cert} or its key`, this.#deps)
      this.#looks = 0
    } else if (this.#looks === silentLooks) {
      this.#deps.logger.error(
        { file: this.#options[this.#files.cert] },
        'the files of the certificate do not answer; the old one stays. Look at their share before this node restarts',
      )
    }
  }

  async #look(): Promise<void> {
    const state = await this.#state()
    const isStill = state === this.#seen
    this.#seen = state
    // A refused file may have been replaced by the very one that is in use.
    const isDue = state !== this.#read || this.#fault !== undefined
    if (isStill && isDue) await this.#take(state)
  }

  async #take(state: string): Promise<void> {
    let isNew = true
    try {
      const fresh = await readCertificateInBackground(this.#options, this.#files)
      const { cert, key, ca } = this.#current
      isNew = fresh.cert !== cert || fresh.key !== key || fresh.ca !== ca
      if (isNew) this.#checkDates(fresh)
      if (fresh.ca !== undefined) await tryLink(fresh)
      if (isNew) this.#replace(fresh)
      this.#read = state
      this.#fault = undefined
      this.#refusal = ''
    } catch (error) {
      this.#fault = faultOf(error)
      const refusal = `${state} ${this.#fault}`
      if (refusal === this.#refusal) return
      this.#refusal = refusal
      this.#deps.logger.error(
        { file: this.#options[this.#files.cert], error: (error as Error).message },
        isNew
          ? 'the new certificate cannot be used; the old one stays'
          : 'other nodes refuse the certificate in use',
      )
    }
  }

  /** Throws ConfigRefused. */
  #checkDates(fresh: TlsCredentials): void {
    const remarks = certificateRemarks(fresh, this.#files.cert, [], this.#deps.clock.now())
    const refused = remarks.filter(({ isRefused }) => isRefused)
    if (refused.length > 0) throw new ConfigRefused('the certificate', refused)
  }

  #replace(fresh: TlsCredentials): void {
    this.#ends = certificateEnd(fresh)
    this.#current = fresh
    for (const listener of this.#listeners) listener(fresh)
    this.#tell('new certificate in use')
  }

  #tell(what: string): void {
    const { logger, clock } = this.#deps
    const { subjectAltName, validTo } = new X509Certificate(this.#current.cert)
    const file = this.#options[this.#files.cert]
    logger.info({ file, names: subjectAltName, until: validTo }, what)
    for (const { says, cure } of certificateRemarks(
      this.#current,
      this.#files.cert,
      [],
      clock.now(),
    )) {
      logger.warn({ file, cure }, says)
    }
  }

  /** One file after the other: on a share that hangs, each would take a thread from log and store. */
  async #state(): Promise<string> {
    const states: string[] = []
    for (const name of Object.values(this.#files) as OptionName[]) {
      try {
        const { ino, size, ctimeMs } = await stat(String(this.#options[name]))
        // That time also changes with owner and mode: a file that could not be read is tried again then.
        states.push(`${ino} ${size} ${ctimeMs}`)
      } catch (error) {
        states.push(String((error as NodeJS.ErrnoException).code))
      }
    }
    return states.join(', ')
  }
}

/** In one line. */
function faultOf(error: unknown): string {
  if (!(error instanceof ConfigRefused)) return String(error)
  return error.complaints.map(({ at, says }) => `${at}: ${says}`).join('; ')
}
