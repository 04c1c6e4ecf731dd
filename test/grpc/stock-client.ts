import { join } from 'node:path'
import { credentials, loadPackageDefinition, Metadata } from '@grpc/grpc-js'
import type { ChannelCredentials, ClientDuplexStream, ServiceError } from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'
import type { ClientFiles } from '../../src/session/sent-file.ts'
import { eventually } from '../session/edge-fixture.ts'
import { root } from '../tidy-scan.ts'

export const definition = join(root, 'src/grpc/model.proto')
/** What a client generated from model.proto by the usual tools for Node does. */
const types = loadSync(definition, { keepCase: true, enums: String, longs: Number, oneofs: true })
const { pbx } = loadPackageDefinition(types) as any

/** For servers whose clients send no files. */
export const noFiles: ClientFiles = {
  uploads: { takeFor: () => Promise.resolve('no-owner') },
  downloads: { find: () => Promise.resolve('no-owner') },
}

/** The text as JSON in bytes, which is how Tinode's gRPC carries it. */
export const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value))

/** One call of MessageLoop, and what came on it. */
export class StockGrpcClient {
  readonly heard: any[] = []
  /** How the server ended the call. Null: it has not. */
  end: { readonly code: number; readonly details: string } | null = null
  readonly call: ClientDuplexStream<object, any>
  readonly #channel: any
  #id = 0

  /** `address`: as gRPC names it, or a client whose channel makes this call, too. */
  constructor(
    address: string | StockGrpcClient,
    security: ChannelCredentials = credentials.createInsecure(),
    headers: Readonly<Record<string, string>> = {},
  ) {
    this.#channel = typeof address === 'string' ? new pbx.Node(address, security) : address.#channel
    this.call = this.#channel.MessageLoop(Metadata.fromHttp2Headers(headers))
    this.call.on('data', (message: any) => this.heard.push(message))
    this.call.on('error', (_error: ServiceError) => {}) // `status` says the same
    this.call.on('status', ({ code, details }) => (this.end = { code, details }))
  }

  /** Sends a request with an id of its own, and gives the first answer. */
  async ask(verb: string, body: object, extra?: object): Promise<any> {
    const id = String(++this.#id)
    this.call.write({ [verb]: { id, ...body }, ...(extra && { extra }) })
    const answer = await this.until(
      `an answer to ${verb}`,
      ({ ctrl, meta }) => (ctrl ?? meta)?.id === id,
    )
    return answer.ctrl ?? answer.meta
  }

  async until(what: string, fits: (message: any) => boolean): Promise<any> {
    await eventually(() => this.heard.some(fits) || this.end !== null, 15_000).catch(() => {})
    const found = this.heard.find(fits)
    if (found !== undefined) return found
    throw new Error(
      `no ${what}; end ${JSON.stringify(this.end)}; ${JSON.stringify(this.heard.slice(-5))}`,
    )
  }

  async ended(): Promise<{ readonly code: number; readonly details: string }> {
    await eventually(() => this.end !== null, 15_000)
    return this.end!
  }

  /** Sends `count` messages that are no protobuf, on a call of their own, and gives its status. */
  async sendGarbage(count: number): Promise<ServiceError> {
    const same = (bytes: Buffer): Buffer => bytes
    const call = this.#channel.makeBidiStreamRequest('/pbx.Node/MessageLoop', same, same)
    call.on('data', () => {})
    for (let n = 0; n < count; n++) call.write(Buffer.from([0xff, 0xff, 0xff]))
    return new Promise((resolve) => void call.on('error', resolve))
  }

  /** Calls a method of Tinode's service for plugins, and gives the status. */
  callPlugin(method: string): Promise<ServiceError> {
    const same = (bytes: Buffer): Buffer => bytes
    const path = `/pbx.Plugin/${method}`
    return new Promise((resolve) => {
      this.#channel.makeUnaryRequest(path, same, same, Buffer.alloc(0), resolve)
    })
  }

  /** Sends a file in these messages. With `cancelAfter`, the client breaks off then. */
  upload(parts: readonly object[], cancelAfter?: Promise<unknown>): Promise<any> {
    return new Promise((resolve, reject) => {
      const call = this.#channel.LargeFileReceive((error: ServiceError | null, answer: any) =>
        error === null ? resolve(answer) : reject(error),
      )
      for (const part of parts) call.write(part)
      if (cancelAfter === undefined) call.end()
      else cancelAfter.then(() => call.cancel(), reject)
    })
  }

  /** The messages that bring a file. */
  download(request: object): Promise<any[]> {
    return new Promise((resolve, reject) => {
      const heard: any[] = []
      const call = this.#channel.LargeFileServe(request)
      call.on('data', (message: any) => heard.push(message))
      call.on('error', reject)
      call.on('end', () => resolve(heard))
    })
  }

  /** Says hello and makes an account, which is then logged in. Returns the user's id. */
  async signUp(login: string): Promise<string> {
    await this.ask('hi', { ver: '0.25', user_agent: 'stock' })
    const secret = Buffer.from(`${login}:secret12`)
    const account = { user_id: 'new', scheme: 'basic', secret, login: true }
    const { code, params } = await this.ask('acc', {
      ...account,
      desc: { public: json({ fn: login }) },
    })
    if (code !== 200) throw new Error(`no account: ${code}`)
    return JSON.parse(params.user)
  }

  close(): void {
    this.call.cancel()
    this.#channel.close()
  }
}
