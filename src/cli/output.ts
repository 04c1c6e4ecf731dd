import { once } from 'node:events'
import { fstatSync, writeFileSync } from 'node:fs'
import { stripVTControlCharacters, styleText } from 'node:util'
import { exitCodes } from './exit-codes.ts'
import { harmless, harmlessJson } from './harmless.ts'

/** Something was printed of which nothing may be lost. */
let isAllNeeded = false

/** Prints one JSON value, for `--json`. Otherwise text for people goes to stdout in columns. */
export function printJson(value: unknown): void {
  printNeeded(harmlessJson(value, process.stdout.isTTY ? 2 : undefined))
}

export function print(line = ''): void {
  process.stdout.write(`${line}\n`)
}

/** Like print, for what a program reads or is shown only once. If nobody takes it, the command has failed. */
export function printNeeded(line: string): void {
  isAllNeeded = true
  print(line)
}

/** Like print, for very many lines: waits until whoever reads them has taken what is there. */
export function printOneOfMany(line: string): Promise<void> {
  return printPart(`${line}\n`)
}

async function printPart(text: string): Promise<void> {
  if (!process.stdout.write(text)) await once(process.stdout, 'drain')
}

/** One JSON value, `{[name]: […]}`, of more items than memory may hold. If a page fails, the value stays cut off. No page may be empty. */
export async function printJsonPages(
  name: string,
  pages: AsyncIterable<readonly unknown[]>,
): Promise<void> {
  isAllNeeded = true
  let isFirst = true
  for await (const page of pages) {
    await printPart(`${isFirst ? `{"${name}":[` : ','}${harmlessJson(page).slice(1, -1)}`)
    isFirst = false
  }
  if (isFirst) printJson({ [name]: [] })
  else print(']}')
}

/** Shows progress and remarks. They go to stderr, so that stdout has only results. */
export function say(line: string): void {
  process.stderr.write(`${line}\n`)
}

/**
 * Whoever reads text for people may have enough before its end, as in `flotilla status | head -1`. Then a command
 * ends without a complaint, and with the code that it has so far. If output is lost in any other way, as on a full disk, it has failed. A server goes on
 * in both cases. Remarks that nobody takes end nothing: a change would be left half done.
 */
export function endWithReader(isServer: boolean): void {
  process.stderr.on('error', () => {})
  if (!isServer && fstatSync(process.stdout.fd).isFile()) process.stdout._write = writeAll
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (isServer) return
    if (error.code === 'EPIPE' && !isAllNeeded) process.exit()
    say(`flotilla: the output is not complete: ${error.message}`)
    process.exit(exitCodes.failed.code)
  })
}

/** If only a part fits into a file, Node's own stdout drops the rest without an error. */
function writeAll(bytes: Buffer, _: unknown, done: (error?: Error) => void): void {
  try {
    writeFileSync(process.stdout.fd, bytes)
  } catch (error) {
    return done(error as Error)
  }
  done()
}

export type Cell = string | number | boolean | null | undefined

/** Above: the cell does not widen its column, and moves only its own row. */
const maxCellWidth = 200

/**
 * A table. Columns are as wide as their widest cell, and numbers are aligned to the right. Those that
 * would end behind `maxWidth` are left out.
 */
export function table(
  head: readonly string[],
  rows: readonly (readonly Cell[])[],
  maxWidth = Infinity,
): string {
  const texts = rows.map((row) => row.map(cellText))
  const widths = head.map((title, i) =>
    texts
      .map((row) => (row[i] ?? '').length)
      .filter((width) => width <= maxCellWidth)
      .reduce((a, b) => Math.max(a, b), title.length),
  )
  const numeric = head.map((_, i) => rows.length > 0 && rows.every((row) => isNumeric(row[i])))
  const endOf = (i: number) => widths.slice(0, i + 1).reduce((sum, width) => sum + 2 + width)
  const line = (cells: readonly string[]) =>
    cells
      .filter((_, i) => endOf(i) <= maxWidth)
      .map((text, i) => (numeric[i] ? text.padStart(widths[i]!) : text.padEnd(widths[i]!)))
      .join('  ')
      .trimEnd()
  return [strong(line(head)), ...texts.map(line)].join('\n')
}

/** The first lines of `text`, as many as a window shows above its cursor. More would scroll the first away. */
export function firstScreen(text: string, columns: number, rows: number): string {
  let taken = 0
  const fits = (line: string): boolean => {
    taken += Math.max(1, Math.ceil(stripVTControlCharacters(line).length / columns))
    return taken < rows
  }
  return text
    .split('\n')
    .filter((line, i) => fits(line) || i === 0)
    .join('\n')
}

export function printTable(head: readonly string[], rows: readonly (readonly Cell[])[]): void {
  print(table(head, rows))
}

/** A list that somebody asked for. If nothing is in it, `none` says what was looked for, and what to try. */
export function printList(
  head: readonly string[],
  rows: readonly (readonly Cell[])[],
  none: string,
): void {
  if (rows.length === 0) say(none)
  else printTable(head, rows)
}

/** Like printList, of more items than memory may hold. Each page has columns as wide as it needs. */
export async function printListInPages<T>(
  head: readonly string[],
  pages: AsyncIterable<readonly T[]>,
  rowOf: (item: T) => readonly Cell[],
  none: string,
): Promise<void> {
  let isFirst = true
  for await (const page of pages) {
    if (page.length === 0) continue
    const text = table(head, page.map(rowOf))
    await printOneOfMany(isFirst ? text : text.slice(text.indexOf('\n') + 1))
    isFirst = false
  }
  if (isFirst) say(none)
}

/** Bold on a terminal, plain elsewhere. */
export function strong(text: string): string {
  return process.stdout.isTTY ? styleText('bold', text) : text
}

/** A bar for `part` of `whole`. Empty if the output is no terminal. */
export function bar(part: number, whole: number, width = 20): string {
  if (!process.stderr.isTTY && !process.stdout.isTTY) return ''
  const filled = whole <= 0 ? width : Math.round((Math.min(part, whole) / whole) * width)
  return '█'.repeat(filled) + '░'.repeat(width - filled)
}

/**
 * Shows progress in one line. On a terminal it overwrites the line; elsewhere it writes a line when
 * it changes.
 */
export class ProgressLine {
  #last = ''

  progress(line: string, done?: number, whole?: number): void {
    const drawn = done === undefined || whole === undefined ? '' : bar(done, whole)
    const text = drawn === '' ? line : `${drawn}  ${line}`
    if (text === this.#last) return
    if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${text}`)
    else say(text)
    this.#last = text
  }

  /** What follows begins on a new line. */
  end(): void {
    if (this.#last !== '' && process.stderr.isTTY) process.stderr.write('\n')
    this.#last = ''
  }
}

export function good(text: string): string {
  return process.stdout.isTTY ? styleText('green', text) : text
}

export function bad(text: string): string {
  return process.stdout.isTTY ? styleText('red', text) : text
}

function cellText(cell: Cell): string {
  if (cell === null || cell === undefined) return '–'
  if (typeof cell === 'number') return Number.isInteger(cell) ? grouped(cell) : String(cell)
  if (typeof cell === 'boolean') return cell ? 'yes' : 'no'
  return harmless(cell)
}

/** For example 12,345. Numbers below 10,000 have no comma. */
function grouped(n: number): string {
  return Math.abs(n) < 10_000 ? String(n) : n.toLocaleString('en-US')
}

function isNumeric(cell: Cell): boolean {
  return typeof cell === 'number' || cell === null || cell === undefined
}
