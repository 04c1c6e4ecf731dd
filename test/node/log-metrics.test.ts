import { execFileSync, spawn } from 'node:child_process'
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { linesTo, openLog } from '../../src/node/log.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'

function captured(level: 'debug' | 'info' = 'info') {
  const lines: any[] = []
  const log = openLog({
    level,
    fields: { node: 'n1' },
    to: { write: (line) => void lines.push(JSON.parse(line)) },
  })
  return { log, lines }
}

test('a line is JSON with level, time, fields and message', () => {
  const { log, lines } = captured()
  log.child({ room: 'raft' }).warn({ term: 4 }, 'stepped down')
  log.debug({}, 'unseen')
  expect(lines).toEqual([
    {
      level: 'warn',
      time: expect.any(String),
      node: 'n1',
      room: 'raft',
      term: 4,
      msg: 'stepped down',
    },
  ])
})

test.for(['secret', 'password', 'token', 'apiKey', 'authorization', 'content'])(
  '%s never reaches a line',
  (name) => {
    const { log, lines } = captured()
    log.info({ [name]: 'xyzzy', a: { [name]: 'xyzzy', b: { [name]: 'xyzzy' } } }, 'm')
    log.child({ [name]: 'xyzzy' }).info({}, 'm')
    expect(JSON.stringify(lines)).not.toContain('xyzzy')
  },
)

test('a log on a full disk ends no node', () => {
  const full = openSync('/dev/full', 'w')
  try {
    const log = openLog({ level: 'info', fields: {}, to: linesTo(full) })
    for (const line of ['one', 'two']) log.info({}, line) // the first failure takes a listener of pino away
  } finally {
    closeSync(full)
  }
})

test('a reader that hangs stops no node, and gets lines again when it reads', () => {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-pipe-'))
  execFileSync('mkfifo', [join(dir, 'pipe')])
  const pipe = openSync(join(dir, 'pipe'), constants.O_RDWR | constants.O_NONBLOCK)
  onTestFinished(() => {
    closeSync(pipe)
    rmSync(dir, { recursive: true })
  })
  const lines = linesTo(pipe)
  const line = (letter: string): string => `${letter.repeat(9_999)}\n`
  for (let n = 0; n < 200; n++) lines.write(line('a')) // more than may wait
  const bytes = Buffer.alloc(2 ** 20)
  let read = ''
  while (!read.includes('b')) {
    read += bytes.toString('latin1', 0, readSync(pipe, bytes))
    lines.write(line('b'))
  }
  expect(read.indexOf('b')).toBeGreaterThan(2 ** 20)
  expect(read.indexOf('b') % 10_000).toBe(0) // no line is torn
})

test('nor does it stop a node that has shared its output with an edge', async () => {
  // Starting a process makes the pipe that it inherits a blocking one, for both.
  const program = `
    import { spawnSync } from 'node:child_process'
    import { openLog } from '${new URL('../../dist/src/node/log.js', import.meta.url).href}'
    process.stdout.on('error', () => {})
    const log = openLog({ level: 'info', fields: {} })
    spawnSync(process.execPath, ['-e', ''], { stdio: 'inherit' })
    for (let n = 0; n < 200; n++) log.info({}, 'a'.repeat(9_999))
    process.exit(7)`
  const node = spawn(process.execPath, ['--input-type=module', '-e', program])
  onTestFinished(() => void node.kill('SIGKILL'))
  await expect.poll(() => node.exitCode, { timeout: 15_000 }).toBe(7)
})

test('the text of the registry has every kind, process figures and the lag of the event loop', async () => {
  const metrics = new MetricRegistry({ node: 'n1' })
  const counter = metrics.counter('publishes_total', 'Publishes.')
  counter.add()
  counter.add(4)
  metrics.gauge('sessions', 'Sessions.').set(3)
  const seconds = metrics.histogram('ack_seconds', 'Acks.', [0.001, 0.01])
  for (const value of [0.0005, 0.001, 0.005, 7]) seconds.observe(value)
  const text = await metrics.text()
  for (const line of [
    '# TYPE flotilla_publishes_total counter',
    'flotilla_publishes_total{node="n1"} 5',
    'flotilla_sessions{node="n1"} 3',
    '# TYPE flotilla_ack_seconds histogram',
    'flotilla_ack_seconds_bucket{le="0.001",node="n1"} 2',
    'flotilla_ack_seconds_bucket{le="0.01",node="n1"} 3',
    'flotilla_ack_seconds_bucket{le="+Inf",node="n1"} 4',
    'flotilla_ack_seconds_sum{node="n1"} 7.0065',
    'flotilla_ack_seconds_count{node="n1"} 4',
  ]) {
    expect(text.split('\n')).toContain(line)
  }
  expect(text).toContain('flotilla_process_resident_memory_bytes')
  expect(text).toContain('flotilla_nodejs_eventloop_lag_seconds')
})

test('how late the event loop was is counted from scrape to scrape', async () => {
  const metrics = new MetricRegistry({})
  const lag = async (of: string): Promise<number> => {
    const found = new RegExp(`^flotilla_nodejs_eventloop_lag_${of}seconds (.*)$`, 'm')
    return Number(found.exec(await metrics.text())?.[1])
  }
  for (let late = 1; late <= 100; late++) metrics.loopWasLate(late)
  expect(await lag('p50_')).toBeCloseTo(0.05, 3)
  expect(await lag('max_')).toBe(0)
  metrics.loopWasLate(250)
  expect(await lag('max_')).toBeCloseTo(0.25, 2)
})

test('a name asked for twice is one metric; with another kind it is a bug (ADMIN-1)', async () => {
  const metrics = new MetricRegistry({})
  metrics.counter('a_total', 'A.').add()
  metrics.counter('a_total', 'A.').add()
  expect(await metrics.text()).toContain('flotilla_a_total 2')
  expect(() => metrics.gauge('a_total', 'A.')).toThrow('ADMIN-1')
})

test('an error in a line has its message and its stack', () => {
  const { log, lines } = captured()
  log.error({ error: new RangeError('too far') }, 'a rule failed')
  expect(lines[0].error).toMatch(/^RangeError: too far\n +at /)
})
