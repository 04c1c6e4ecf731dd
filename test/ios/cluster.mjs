// Starts three nodes and the checks. Stands in for Firebase and for Apple's WebSocket. Started by run.sh.
import { execFileSync, spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { openSync, writeFileSync, writeSync } from 'node:fs'
import { createServer } from 'node:http'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { WebSocket } from 'ws'

/** Bytes: the default of URLSessionWebSocketTask.maximumMessageSize, which the app leaves alone. */
const maxPayload = 1024 * 1024

const [cli, port] = process.argv.slice(2)
const control = new URL(`http://127.0.0.1:${Number(port) + 50}`)
const wire = openSync('wire.log', 'w')
const log = openSync('cluster.log', 'a')
const running = new Set()
const lines = (input) => createInterface({ input })

process.on('exit', () => running.forEach((pid) => process.kill(pid, 'SIGKILL')))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

function start(program, args, options) {
  const child = spawn(program, args, options)
  running.add(child.pid)
  return child.on('exit', () => running.delete(child.pid))
}

function flotilla(out, ...args) {
  const env = {
    ...process.env,
    FLOTILLA_DEBUG_CODE: '123456',
    FLOTILLA_REQUIRED_CREDENTIALS: 'email',
    FLOTILLA_PUSH: resolve('push.json'),
  }
  return start('node', [cli, ...args], { env, stdio: ['ignore', out, log] })
}

function writePushSettings() {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const account = {
    type: 'service_account',
    project_id: 'p',
    client_email: 'a@example.org',
    private_key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    token_uri: `${control.origin}/token`,
    fcm_uri: control.origin,
  }
  writeFileSync('fcm.json', JSON.stringify(account))
  writeFileSync('push.json', JSON.stringify({ fcm: { serviceAccount: resolve('fcm.json') } }))
}

/** Takes notices as Firebase does. The checks ask it for the last of each device, and have it kill and start a node. */
function serveControl(nodes) {
  const notices = {}
  const answer = async (request, response) => {
    const { url } = request
    const body = Buffer.concat(await request.toArray()).toString()
    if (url.endsWith(':send')) {
      const { message } = JSON.parse(body)
      notices[message.token] = message
      writeSync(wire, `push ${body}\n`)
    }
    if (url === '/kill' && running.delete(nodes[1].pid)) process.kill(nodes[1].pid, 'SIGKILL')
    if (url === '/start') flotilla(log, 'serve', '--config', 'cluster/cluster.json', '--node', 'n2')
    response.end(JSON.stringify(url === '/notices' ? notices : { access_token: 't' }))
  }
  const server = createServer((request, response) => void answer(request, response))
  server.listen(Number(control.port), control.hostname)
}

/** Each line names a socket, what happens there, and a frame or an address. The other end is in Linux.swift. */
function relay(from, to) {
  const sockets = new Map()
  lines(from).on('line', (line) => {
    writeSync(wire, `> ${line}\n`)
    const [, id, what, rest] = /^(\S+) (\S+) (.*)/s.exec(line)
    const tell = (text) => {
      writeSync(wire, `< ${id} ${text}\n`)
      to.write(`${id} ${text}\n`)
    }
    const socket = sockets.get(id)
    // As binary frames, as the app does.
    if (what === 'send' && socket.readyState === WebSocket.OPEN) socket.send(Buffer.from(rest))
    if (what === 'close') socket.close(1001)
    if (what !== 'open') return
    const [url, apiKey] = rest.split(' ')
    const opened = new WebSocket(url, { headers: { 'X-Tinode-APIKey': apiKey }, maxPayload })
      .on('open', () => tell('open'))
      .on('close', () => tell('close'))
      .on('error', (error) => writeSync(wire, `! ${id} ${error}\n`))
      .on('message', (data, isBinary) => isBinary || tell(`text ${new TextDecoder().decode(data)}`))
    sockets.set(id, opened)
  })
}

writePushSettings()
const up = flotilla('pipe', 'up', '--dir', 'cluster', '--base-port', port, '--json')
up.on('exit', () => {
  process.stderr.write('The cluster has ended: see dist/ios/cluster.log\n')
  process.exit(1)
})
const { nodes } = JSON.parse((await once(lines(up.stdout), 'line'))[0])
for (const { pid } of nodes) running.add(pid)
serveControl(nodes)
const app = JSON.parse(execFileSync('node', [cli, 'app', 'new', '--dir', 'cluster', '--json']))
const checks = start('./checks', [port, control.origin, nodes[0].api, app.key], {
  stdio: ['pipe', 'inherit', 'inherit', 'pipe'],
})
checks.on('exit', (code) => process.exit(code ?? 1))
relay(checks.stdio[3], checks.stdin)
