import { once } from 'node:events'
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { loadHistory } from '../../jepsen-lite/check-history.ts'
import { oneRun } from '../../jepsen-lite/commands/one-run.ts'
import type { RunArguments } from '../../jepsen-lite/commands/one-run.ts'
import { stopOnSignal } from '../../jepsen-lite/commands/stop-on-signal.ts'
import { CouldNotRun } from '../../jepsen-lite/could-not-run.ts'
import { createRunFolder } from '../../jepsen-lite/store.ts'
import { readAttachFile } from '../../jepsen-lite/world/attach-file.ts'
import { runInShell } from '../../jepsen-lite/world/shell-command.ts'
import { writeReport } from '../../jepsen-lite/write-report.ts'
import { publish, story } from './story.ts'

// What goes wrong around a run: in its options, its files and the user's commands.

const folder = mkdtempSync(join(tmpdir(), 'jepsen-lite-'))
afterAll(() => rmSync(folder, { recursive: true }))

test.for<[Partial<RunArguments>, string]>([
  [{ nemesis: '' }, '--nemesis none'],
  [{ nemesis: ' ,' }, '--nemesis none'],
  [{ topics: 0 }, '--topics takes'],
  [{ lanes: 0.5 }, '--lanes takes'],
])('a run with %j is refused before it has a cluster', async ([given, says]) => {
  const argv = { workload: 'publish', nemesis: 'none', seed: '1', store: folder, ...given }
  const run = oneRun(argv as RunArguments, { config: {}, again: '', makeWorld: vi.fn() })
  await expect(run).rejects.toThrow(says)
  await expect(run).rejects.toBeInstanceOf(CouldNotRun)
})

const a = { name: 'a', client: 'a:1', admin: 'a:2' }

test.for<[unknown, string]>([
  [{ nodes: [a, { ...a, name: 'b', admin: 'b:2' }] }, 'a and b have the same `client`'],
  [{ nodes: [{ ...a, Kill: 'x' }] }, 'nodes[0] has the unknown field `Kill`'],
  [{ nodes: [a], apikey: 'x' }, 'the file has the unknown field `apikey`'],
  [{ nodes: [a], commands: { stop: 'x' } }, '`commands` has the unknown field `stop`'],
  [{ nodes: [a], commands: { kill: ['x'] } }, '`commands` has no text `kill`'],
  [{ nodes: [{ ...a, admin: 'http://a:2' }] }, 'is not host:port'],
  [{ nodes: [null] }, 'nodes[0] is no object'],
  [null, 'the file is no object'],
])('the file of attach is refused: %j', ([content, says]) => {
  const path = join(folder, 'cluster.json')
  writeFileSync(path, JSON.stringify(content))
  expect(() => readAttachFile(path)).toThrow(says)
  expect(() => readAttachFile(path)).toThrow(CouldNotRun)
})

test('a file with all that may be in it is taken', () => {
  const commands = { kill: 'k', terminate: 't', restart: 'r', pause: 'p', resume: 'c' }
  const nodes = [{ ...a, ...commands, client: '[::1]:1' }]
  const all = { apiKey: 'k', ca: 'c', invitation: 'i', replicas: 1, commands, nodes }
  const path = join(folder, 'all.json')
  writeFileSync(path, JSON.stringify(all))
  expect(readAttachFile(path)).toEqual(all)
})

test('a command that takes too long is ended with all that it has started', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void (vi.useRealTimers(), server.close()))
  // The child lives as long as its connection, and the shell waits for it.
  const child = `${process.execPath} -e "net.connect(${port}, '127.0.0.1').resume()"`
  const failed = expect(runInShell(`${child}; true`)).rejects.toThrow('not done in')
  const [socket] = (await once(server, 'connection')) as [Socket]
  onTestFinished(() => void socket.destroy())
  const ended = once(socket.resume(), 'close')
  vi.runOnlyPendingTimers()
  vi.useRealTimers()
  await Promise.all([failed, ended])
})

test('a run that was broken off in the middle of a line can be judged; a finished one cannot', async () => {
  const run = createRunFolder(folder, 'publish', new Date())
  const lines = story(publish('a.1', 1)).map((op) => `${JSON.stringify(op)}\n`)
  writeFileSync(run.history, `${lines.join('')}{"index":2,"ti`)
  expect((await writeReport(run.path)).run.judgement.result).toBe('unknown')
  expect((await loadHistory(run.path)).ops).toHaveLength(lines.length)
  writeFileSync(run.summary, '{}')
  await expect(loadHistory(run.path)).rejects.toThrow('not JSON')
  rmSync(run.summary)
  appendFileSync(run.history, `\n${lines.join('')}`)
  await expect(loadHistory(run.path)).rejects.toThrow('not JSON')
})

test('a store that cannot be written names the option', () => {
  const make = (): unknown => createRunFolder(import.meta.filename, 'publish', new Date())
  expect(make).toThrow('--store')
  expect(make).toThrow(CouldNotRun)
})

test('who presses Ctrl-C is told to wait, each time', () => {
  const said = vi.spyOn(console, 'error').mockReturnValue()
  onTestFinished(() => said.mockRestore())
  const stop = vi.fn(() => new Promise<void>(() => undefined))
  onTestFinished(stopOnSignal({ stop }))
  const press = process.listeners('SIGINT').at(-1)
  press?.('SIGINT')
  press?.('SIGINT')
  expect(stop).toHaveBeenCalledTimes(1)
  expect(said.mock.calls.join().match(/wait/g)).toHaveLength(2)
})
