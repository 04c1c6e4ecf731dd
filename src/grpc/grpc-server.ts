import type { Http2Stream } from 'node:http2'
import { createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { Server as RpcServer, ServerCredentials } from '@grpc/grpc-js'
import type {
  ConnectionInjector,
  Metadata,
  sendUnaryData,
  ServerDuplexStream,
  ServerInterceptingCall,
  ServerInterceptingCallInterface,
  ServerReadableStream,
  ServerWritableStream,
  UntypedServiceImplementation,
} from '@grpc/grpc-js'
import { load } from '@grpc/proto-loader'
import type { MethodDefinition, PackageDefinition } from '@grpc/proto-loader'
import { work } from '../edge/work-debts.ts'
import type { Cancel } from '../ports.ts'
import type { ConnectionServer, ConnectionServerDeps } from '../session/client-protocol.ts'
import { listenAt } from '../session/listen-at.ts'
import { tlsServer } from '../session/tls-server.ts'
import { socketName } from '../tcp/socket-name.ts'
import {
  CallGate,
  framed,
  keepPartsJoined,
  queuedMessages,
  screenCalls,
  streamOf,
  takeFramed,
} from './call-gate.ts'
import { fieldCheck } from './field-count.ts'
import type { Fields } from './fields.ts'
import { FileCalls, TooSlow } from './file-calls.ts'
import type { Caller, DownloadRequest, FileAnswer, Flow, UploadPart } from './file-calls.ts'
import { FrameMeter, lookMs } from './frame-meter.ts'
import { maxPongMs, pingMs, watchLife } from './signs-of-life.ts'
import type { GrpcOptions } from './grpc-protocol.ts'
import { finishCall, GrpcStream, grpcStatus } from './grpc-stream.ts'
import type { NodeMessages } from './grpc-stream.ts'
import { answerMessage } from './messages.ts'

/** A connection without any call is closed, ms. Clients open another one for their next call. */
const idleConnectionMs = 60_000
/** Calls of one connection at the same time. Above: the client waits. Each counts as a connection of a client. */
const maxStreams = 1_024
/** Of headers, unsent data and pings of one connection, MB. Above: no new calls. */
const maxConnectionMb = 64
/** Time for a client to read the end of its call, ms. Above: it is cut. */
const farewellMs = 30_000
const handshakeMs = 5_000
/** Clients send files in pieces of 1 MiB, with a little around them. */
const filePartBytes = 1_024 * 1_024 + 4_096
/** For calls that go on while their connection takes no others, ms: the longest timer there is. */
const noEndMs = 2 ** 31 - 1

/** Listens for connections, and hands them to the gRPC library. */
export class GrpcServer implements ConnectionServer {
  readonly #options: GrpcOptions
  readonly #deps: ConnectionServerDeps
  readonly #gate: CallGate
  readonly #listeners: Server[] = []
  readonly #streams = new Set<GrpcStream>()
  /** Open connections, by their ends. */
  readonly #connections = new Map<string, FrameMeter>()
  /** The connection, the stream and the bytes of a call, by its headers. Handlers are told only one end of the connection. */
  readonly #placeOf = new WeakMap<Metadata, { meter: FrameMeter; stream: Http2Stream; own: Flow }>()
  #stopLooks: Cancel = () => {}
  #rpc: RpcServer | null = null
  #injector: ConnectionInjector | null = null
  /** Clients were told to make their next calls elsewhere. */
  #isLeft = false

  constructor(options: GrpcOptions, deps: ConnectionServerDeps) {
    this.#options = options
    this.#deps = deps
    this.#gate = new CallGate(deps.timers, deps.unfinished)
  }

  get size(): number {
    return this.#streams.size
  }

  async listen(): Promise<readonly number[]> {
    const { listen, definition, maxMessageBytes } = this.#options
    const types = await load(definition, { keepCase: true, longs: Number, enums: String })
    const { MessageLoop, LargeFileReceive, LargeFileServe } = types['pbx.Node'] as {
      [name in 'MessageLoop' | 'LargeFileReceive' | 'LargeFileServe']: MethodDefinition<
        object,
        object
      >
    }
    const messages = messagesOf(counting(MessageLoop, types, 'ClientMsg'), maxMessageBytes)
    const rpc = new RpcServer({
      interceptors: [({ path }, call) => this.#intercept(call, path !== MessageLoop.path)],
      'grpc.max_receive_message_length': Math.max(2 * maxMessageBytes, filePartBytes),
      'grpc.max_send_message_length': -1,
      'grpc.max_concurrent_streams': maxStreams,
      'grpc.max_connection_idle_ms': idleConnectionMs,
      'grpc.keepalive_time_ms': pingMs,
      'grpc.keepalive_timeout_ms': maxPongMs,
      'grpc-node.max_session_memory': maxConnectionMb,
      'grpc.enable_channelz': 0,
    })
    screenCalls(rpc, (connection) => this.#connections.get(connection)?.called())
    const asBytes = { requestDeserialize: bytesOf, responseSerialize: bytesOf }
    rpc.addService(
      {
        MessageLoop: { ...MessageLoop, ...asBytes },
        LargeFileReceive: counting(LargeFileReceive, types, 'FileUpReq'),
        LargeFileServe: counting(LargeFileServe, types, 'FileDownReq'),
      },
      {
        MessageLoop: (call: ServerDuplexStream<Buffer, Buffer>) => this.#called(call, messages),
        ...this.#fileCalls(),
      },
    )
    this.#rpc = rpc
    this.#injector = rpc.createConnectionInjector(ServerCredentials.createInsecure())
    return Promise.all(
      listen.map((text) => {
        const server = this.#listener()
        this.#listeners.push(server)
        this.#deps.guard(server)
        return listenAt(server, 'grpc-listen', text)
      }),
    )
  }

  async close(): Promise<void> {
    const closed = this.#listeners
      .splice(0)
      .map((server) => new Promise<void>((resolve) => void server.close(() => resolve())))
    this.#rpc?.forceShutdown()
    for (const { socket } of this.#connections.values()) socket.destroy()
    await Promise.all(closed)
  }

  /** By TLS if the node has a certificate. */
  #listener(): Server {
    const { certificate } = this.#deps
    const opened = (socket: Socket): void => this.#accepted(socket)
    if (certificate === undefined) return createServer({ noDelay: true }, opened)
    const own = { noDelay: true, ALPNProtocols: ['h2'] }
    return tlsServer((tls) => createTlsServer({ ...own, ...tls }, opened), certificate, handshakeMs)
  }

  #accepted(socket: Socket): void {
    const deps = this.#deps
    const connections = this.#connections
    const name = socketName(socket)
    const meter = new FrameMeter(
      socket,
      deps.addressBehind(socket),
      deps.isShared(socket),
      deps.metering,
    )
    if (connections.size === 0) {
      this.#stopLooks = deps.timers.every(lookMs, () => connections.forEach((it) => it.look()))
    }
    connections.set(name, meter)
    socket.on('error', () => {}) // `close` follows
    socket.on('close', () => {
      if (connections.get(name) !== meter) return // it had gone before its name was asked for
      meter.look()
      connections.delete(name)
      if (connections.size === 0) this.#stopLooks()
    })
    meter.whenPaid(() => this.#opened(socket))
  }

  /** A client that has several addresses takes the next one when a connection fails, but not when a call does. */
  #opened(socket: Socket): void {
    if (!this.#deps.takesClients()) return void socket.destroy()
    this.#isLeft = false
    socket.on('close', watchLife(socket, this.#deps))
    this.#injector?.injectConnection(socket)
  }

  #intercept(call: ServerInterceptingCallInterface, isFile: boolean): ServerInterceptingCall {
    keepPartsJoined(call)
    if (!isFile) takeFramed(call)
    const meter = this.#connections.get(socketName(call.getConnectionInfo()))
    const own = { bytesRead: 0, bytesWritten: 0 }
    const stream = streamOf(call).on('data', ({ length }: Buffer) => {
      own.bytesRead += length
      meter?.delivered(length)
    })
    // A file pays only for the parts that it takes.
    if (isFile) stream.once('close', () => meter?.add(queuedMessages(call) * work.request))
    const addressOf = (metadata: Metadata): string => {
      if (meter !== undefined) this.#placeOf.set(metadata, { meter, stream, own })
      return this.#callerOf({ metadata })?.address ?? ''
    }
    return isFile ? this.#gate.ofFile(call, addressOf) : this.#gate.ofSession(call, addressOf)
  }

  /** So open connections take no further calls either (GOAWAY). They end with their last one. */
  #sendNextElsewhere(): void {
    if (this.#isLeft || this.#deps.takesClients()) return
    this.#isLeft = true
    this.#injector?.drain(noEndMs)
  }

  #fileCalls(): UntypedServiceImplementation {
    const calls = new FileCalls(this.#options.files, this.#deps)
    const statusFor = (error: Error, isCancelled: boolean): { code: number; details: string } => {
      if (error instanceof TooSlow)
        return { code: grpcStatus.deadlineExceeded, details: 'too slow' }
      const logged = { error: String(error) }
      if (!isCancelled) this.#deps.logger.error(logged, 'a file could not be taken or sent by gRPC')
      const details = 'the file could not be taken or sent: try again. The log of the node says why'
      return { code: grpcStatus.unavailable, details }
    }
    return {
      LargeFileReceive: (
        call: ServerReadableStream<UploadPart, FileAnswer>,
        answer: sendUnaryData<FileAnswer>,
      ) => {
        const caller = this.#callerOf(call)
        if (caller === null) return void call.destroy()
        calls.receive(call, caller).then(
          (result) => answer(null, result),
          (error: Error) => answer(statusFor(error, call.cancelled)),
        )
      },
      LargeFileServe: (call: ServerWritableStream<DownloadRequest, FileAnswer>) => {
        const caller = this.#callerOf(call)
        if (caller === null) return void call.destroy()
        calls
          .serve(call, caller)
          .catch((error: Error) => call.emit('error', statusFor(error, call.cancelled)))
      },
    }
  }

  /** Null: the client has gone. */
  #callerOf(call: { readonly metadata: Metadata }): Caller | null {
    this.#sendNextElsewhere()
    const place = this.#placeOf.get(call.metadata)
    if (place === undefined || place.meter.socket.destroyed) return null
    const { meter, stream, own } = place
    const { socket } = meter
    const headers = call.metadata.getMap() as Readonly<Record<string, string>>
    const address = this.#deps.addressOf({ socket, headers })
    const proven = (): void => {
      meter.admitted()
      this.#gate.proven(call.metadata)
    }
    const isShared = this.#deps.isShared(socket)
    // A client that does not read its socket would not take a reset either. A proxy does, and has other clients.
    const cut = (): void => void (isShared ? stream : socket).destroy()
    return { address, isShared, flow: isShared ? own : socket, proven, cut }
  }

  #called(call: ServerDuplexStream<Buffer, Buffer>, messages: NodeMessages): void {
    const deps = this.#deps
    const caller = this.#callerOf(call)
    if (caller === null) return void call.destroy()
    const { address, isShared, cut } = caller
    const refused = deps.admits(address)
    if (refused !== null) {
      return finishCall(call, grpcStatus.unavailable, refused === 429 ? tooMany : noPlace)
    }
    let cancel: Cancel = () => {}
    const ended = (): void => {
      this.#sendNextElsewhere()
      cancel = deps.timers.after(farewellMs, cut) // the client may never read the end
    }
    const stream = new GrpcStream(call, messages, deps.flusher, ended, cut)
    if (deps.begin(stream, address) === null) {
      return finishCall(call, grpcStatus.unavailable, noPlace)
    }
    this.#streams.add(stream)
    const meter = this.#placeOf.get(call.metadata)?.meter
    meter?.admitted()
    call.on('cancelled', () => {
      cancel()
      this.#streams.delete(stream)
      if (stream.listener?.payer === address) meter?.called() // nobody has logged in
      stream.gone()
    })
    call.on('data', ({ length }: Buffer) => this.#gate.taken(call.metadata, length))
    stream.open((ms) => {
      meter?.add(ms)
      if (isShared) stream.pays(ms, deps.metering.debts) // the connection of a proxy never waits
    })
  }
}

const tooMany = 'too many clients connect from this address: try again in 2 s'
const noPlace = 'this node takes no clients now: try again in 2 s, or another node'

function bytesOf(bytes: Buffer): Buffer {
  return bytes
}

/** The same method, which counts the fields of a request of the type `name` before it decodes it. */
function counting(
  method: MethodDefinition<object, object>,
  types: PackageDefinition,
  name: string,
): MethodDefinition<object, object> {
  const check = fieldCheck(types, name)
  return {
    ...method,
    requestDeserialize: (bytes) => {
      check(bytes)
      return method.requestDeserialize(bytes)
    },
  }
}

function messagesOf(method: MethodDefinition<object, object>, maxBytes: number): NodeMessages {
  const nothing = Buffer.alloc(0)
  return {
    maxBytes,
    read: (bytes) => method.requestDeserialize(bytes) as Fields,
    encoding: {
      encode: (text) => {
        const message = answerMessage(text)
        return message === null ? nothing : framed(method.responseSerialize(message))
      },
    },
  }
}
