import { pino } from 'pino'
import type { Logger as Pino } from 'pino'
import type { Logger } from '../ports.ts'

/**
 * Writes lines of JSON to stdout. Writing is synchronous: there are few lines, and the last one
 * before a crash matters most.
 */
export interface LogOptions {
  readonly level: 'debug' | 'info' | 'warn' | 'error'
  /** On every line, for example the name of the node. */
  readonly fields: Readonly<Record<string, unknown>>
  /** Where lines go. Missing: to stdout. */
  readonly to?: { write(line: string): void }
}

/** Lines that wait while none can be written, bytes. Above: new ones are lost. */
const maxWaitingBytes = 1_048_576

/**
 * Writes lines to an open file. The log is often on the disk that is full, or a pipe whose reader hangs, and a node lives on
 * then: lines wait, and come with the first one that can be written again.
 */
export function linesTo(fd: number): { write(line: string): void } {
  let isBehind = false
  // The library stops the process for 100 ms before it tries again. A reader gets that time once, until it has caught up.
  const retryEAGAIN = (): boolean => !isBehind && (isBehind = true)
  const lines = pino.destination({ fd, sync: true, maxLength: maxWaitingBytes, retryEAGAIN })
  lines.on('drain', () => (isBehind = false))
  lines.on('error', () => {}) // with nobody who listens, each failed write would end the process
  lines.on('drop', () => lines.write('')) // only a write that fits tries those that wait
  return lines
}

/**
 * Edges share the pipe of their node, and each that starts or ends makes it a blocking one for all of them. A reader that hangs would
 * stop them then. Node has no public way to undo that.
 */
function linesToStdout(): { write(line: string): void } {
  const lines = linesTo(1)
  const stdout: { isTTY: boolean; _handle?: { setBlocking(is: boolean): void } } = process.stdout
  return {
    write(line) {
      if (!stdout.isTTY) stdout._handle?.setBlocking(false)
      lines.write(line)
    },
  }
}

export function openLog(options: LogOptions): Logger {
  const settings = {
    level: options.level,
    base: { ...options.fields },
    redact: { paths: redacted, censor: '[redacted]' },
    formatters: { level: (label: string) => ({ level: label }) },
    serializers: { error: (it: unknown) => (it instanceof Error ? it.stack : it) },
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
  }
  return adapt(pino(settings, options.to ?? linesToStdout()))
}

/**
 * Fields that never get into a line, up to three levels deep. Nobody should pass them to the log in
 * the first place; this is for mistakes.
 */
const hidden = [
  'secret',
  'password',
  'token',
  'apiKey',
  'tokenKey',
  'idKey',
  'peerKey',
  'clusterKey',
  'secrets',
  'apiKeySalt',
  'adminToken',
  'authorization',
  'cookie',
  'content',
]
const redacted = hidden.flatMap((name) => [name, `*.${name}`, `*.*.${name}`])

function adapt(line: Pino): Logger {
  return {
    debug: (fields, message) => line.debug(fields, message),
    info: (fields, message) => line.info(fields, message),
    warn: (fields, message) => line.warn(fields, message),
    error: (fields, message) => line.error(fields, message),
    child: (fields) => adapt(line.child(fields)),
  }
}
