import { createInterface, emitKeypressEvents, moveCursor, type Interface } from 'node:readline'
import type { ReadStream } from 'node:tty'
import { CommandFailed } from '../exit-codes.ts'

/** Where a chat reads its lines and shows what happens. */
export interface Terminal {
  /** A person sits there. Otherwise the input is a file or another program. */
  readonly isTty: boolean
  /** Shows a line above the one that the person is typing. */
  say(line: string): void
  /** Asks for one line, before the chat begins. Undefined at the end of the input. */
  ask(question: string, isSecret: boolean): Promise<string | undefined>
  /** The lines of the chat, until the input ends or `close` is called. */
  lines(): AsyncIterable<string>
  /** Calls `task` when the person types, if that can be seen. */
  onTyping(task: () => void): void
  close(): void
}

/**
 * A terminal on two streams. On a real terminal it has a prompt and hides passwords; elsewhere it
 * reads and writes plain lines.
 */
export class StreamTerminal implements Terminal {
  readonly #input: NodeJS.ReadableStream
  readonly #output: NodeJS.WritableStream
  readonly isTty: boolean
  #reader: Interface | null = null
  #pending: AsyncIterator<string> | null = null
  #typing: () => void = () => {}
  /** The chat has taken a line, and has not asked for the next. */
  #isBusy = false

  constructor(input: NodeJS.ReadableStream, output: NodeJS.WritableStream) {
    this.#input = input
    this.#output = output
    this.isTty = (input as ReadStream).isTTY === true
  }

  say(line: string): void {
    if (!this.isTty || this.#reader === null) {
      this.#output.write(`${line}\n`)
      return
    }
    // What the person is typing may take several rows. The line goes where these began. `prompt` goes up
    // by as many rows and clears from there, so they must be below the line again.
    const rows = this.#wipe(this.#reader)
    this.#output.write(`${line}\n${'\n'.repeat(rows)}`)
    this.#reader.prompt(true)
  }

  async ask(question: string, isSecret: boolean): Promise<string | undefined> {
    if (!this.isTty) return await this.#next()
    if (isSecret) return await this.#hidden(question)
    this.#prompt(question)
    return await this.#next()
  }

  async *lines(): AsyncGenerator<string> {
    if (this.isTty) {
      emitKeypressEvents(this.#input)
      this.#input.on('keypress', () => this.#typing())
      this.#prompt('> ')
    }
    for (;;) {
      const line = await this.#next()
      if (line === undefined) return
      this.#isBusy = true
      yield line
      this.#isBusy = false
      if (this.isTty) this.#reader?.prompt(true) // the next line may be half typed
    }
  }

  onTyping(task: () => void): void {
    this.#typing = task
  }

  close(): void {
    this.#reader?.close()
    this.#reader = null
    this.#input.pause()
  }

  #read(): Interface {
    if (this.#reader !== null) return this.#reader
    const reader = createInterface({
      input: this.#input,
      ...(this.isTty ? { output: this.#output } : {}),
      crlfDelay: Infinity,
    })
    // Ctrl-D closes it, too.
    reader.once('close', () => {
      this.#reader = null
      if (reader.terminal) this.#wipe(reader)
    })
    reader.once('SIGINT', () => this.#interrupt()).on('SIGTSTP', () => this.#suspend())
    this.#reader = reader
    return reader
  }

  #prompt(text: string): void {
    const reader = this.#read()
    reader.setPrompt(text)
    reader.prompt(true)
  }

  /** Clears the prompt and what is typed behind it. Returns by how many rows the cursor went up. */
  #wipe(reader: Interface): number {
    const { rows } = reader.getCursorPos()
    moveCursor(this.#output, 0, -rows)
    this.#output.write('\r\u001b[J')
    return rows
  }

  /** Ctrl-Z. The reader by itself would not stop `npx`, for which the shell waits, and would take no key after `fg`. */
  #suspend(): void {
    const input = this.#input as ReadStream
    input.setRawMode(false)
    process.kill(0, 'SIGTSTP') // to the whole job; it returns after `fg`
    input.setRawMode(true)
    this.#reader?.prompt(true)
  }

  /** Without the reader, the next Ctrl-C is a signal that ends the process. */
  #interrupt(): void {
    this.#reader?.close()
    if (this.#isBusy) this.say('* your last line waits for an answer; Ctrl-C again ends at once')
  }

  async #next(): Promise<string | undefined> {
    // There is one iterator from the start. It keeps lines that come while nobody asks for them.
    this.#pending ??= this.#read()[Symbol.asyncIterator]()
    const { done, value } = await this.#pending.next()
    return done === true ? undefined : value
  }

  /** Reads a line without showing it. Nothing else may be reading lines now. */
  async #hidden(question: string): Promise<string> {
    const input = this.#input as ReadStream
    this.#reader?.close()
    this.#reader = null
    this.#pending = null
    input.setRawMode(true)
    input.resume()
    this.#output.write(question)
    const typed: string[] = []
    try {
      return await new Promise<string>((resolve, reject) => {
        const take = (chunk: Buffer | string): void => {
          for (const char of chunk.toString()) {
            if (char === '\r' || char === '\n') {
              input.off('data', take)
              resolve(typed.join(''))
              return
            }
            if (char === interrupt || char === endOfInput) {
              input.off('data', take)
              reject(new CommandFailed('failed', 'no password was given'))
              return
            }
            if (char === eraseAll) typed.length = 0
            else if (char === erase || char === '\b') typed.pop()
            else typed.push(char)
          }
        }
        input.on('data', take)
      })
    } finally {
      input.setRawMode(false)
      input.pause()
      this.#output.write('\n')
    }
  }
}

const interrupt = '\u0003'
const endOfInput = '\u0004'
const erase = '\u007f'
const eraseAll = '\u0015'
