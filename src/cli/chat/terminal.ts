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
    const { rows } = this.#reader.getCursorPos()
    moveCursor(this.#output, 0, -rows)
    this.#output.write(`\r\u001b[J${line}\n${'\n'.repeat(rows)}`)
    this.#reader.prompt(true)
  }

  async ask(question: string, isSecret: boolean): Promise<string | undefined> {
    if (!this.isTty) return await this.#next()
    this.#output.write(question)
    return isSecret ? await this.#hidden() : await this.#next()
  }

  async *lines(): AsyncGenerator<string> {
    if (this.isTty) {
      emitKeypressEvents(this.#input)
      this.#input.on('keypress', () => this.#typing())
      this.#read().prompt()
    }
    for (;;) {
      const line = await this.#next()
      if (line === undefined) return
      this.#isBusy = true
      yield line
      this.#isBusy = false
      if (this.isTty) this.#reader?.prompt()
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
    this.#reader ??= createInterface({
      input: this.#input,
      ...(this.isTty ? { output: this.#output, prompt: '> ' } : {}),
      crlfDelay: Infinity,
    })
      .once('close', () => (this.#reader = null)) // Ctrl-D closes it, too
      .once('SIGINT', () => this.#interrupt())
    return this.#reader
  }

  /** Without the reader, the next Ctrl-C is a signal that ends the process. */
  #interrupt(): void {
    if (this.#isBusy) this.say('* your last line waits for an answer; Ctrl-C again ends at once')
    this.#reader?.close()
  }

  async #next(): Promise<string | undefined> {
    // There is one iterator from the start. It keeps lines that come while nobody asks for them.
    this.#pending ??= this.#read()[Symbol.asyncIterator]()
    const { done, value } = await this.#pending.next()
    return done === true ? undefined : value
  }

  /** Reads a line without showing it. Nothing else may be reading lines now. */
  async #hidden(): Promise<string> {
    const input = this.#input as ReadStream
    this.#reader?.close()
    this.#reader = null
    this.#pending = null
    input.setRawMode(true)
    input.resume()
    let typed = ''
    try {
      return await new Promise<string>((resolve, reject) => {
        const take = (chunk: Buffer | string): void => {
          for (const char of chunk.toString()) {
            if (char === '\r' || char === '\n') {
              input.off('data', take)
              resolve(typed)
              return
            }
            if (char === interrupt || char === endOfInput) {
              input.off('data', take)
              reject(new CommandFailed('failed', 'no password was given'))
              return
            }
            typed = char === erase || char === '\b' ? typed.slice(0, -1) : typed + char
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
