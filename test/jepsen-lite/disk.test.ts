import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import { damage, setAside } from '../../jepsen-lite/world/data-damage.ts'
import { knownFiles, losePower } from '../../jepsen-lite/world/power-loss.ts'
import { buildDiskShim } from '../../jepsen-lite/world/preload.ts'
import { ShimmedDisk } from '../../jepsen-lite/world/shimmed-disk.ts'

const folder = mkdtempSync(join(tmpdir(), 'jepsen-lite-'))
afterAll(() => rmSync(folder, { recursive: true }))
const shim = buildDiskShim(folder)

let count = 0
function newDisk(place = join(folder, String(++count))): { disk: ShimmedDisk; data: string } {
  const data = join(place, 'data')
  mkdirSync(data, { recursive: true })
  return {
    disk: new ShimmedDisk({ shim: shim.path ?? '', data, notes: join(place, 'notes') }),
    data,
  }
}

/** Runs the script in the data folder behind the shim; `fs` is there, and `crash()` is a SIGKILL. */
function run(disk: ShimmedDisk, data: string, script: string): { stdout: string; stderr: string } {
  const head = `const fs=require('fs');const crash=()=>process.kill(process.pid,'SIGKILL');`
  return spawnSync(process.execPath, ['-e', head + script], {
    cwd: data,
    encoding: 'utf8',
    env: { ...process.env, ...disk.environment },
  })
}

const kept = `const full=require('path').resolve;const f=fs.openSync('a','w');fs.writeSync(f,'kept');fs.fsyncSync(f);`
const script = {
  twoWrites: `const f=fs.openSync('a','w');fs.writeSync(f,'one');fs.fsyncSync(f);fs.writeSync(f,'two');crash()`,
  inPlace: `const f=fs.openSync('a','w+');fs.writeSync(f,Buffer.alloc(4096,97),0,4096,0);fs.fdatasyncSync(f);
    fs.writeSync(f,'XX',10);fs.writeSync(f,'YYYY',11);crash()`,
  through: `const {O_CREAT,O_RDWR,O_DSYNC}=fs.constants;const f=fs.openSync('a',O_CREAT|O_RDWR|O_DSYNC);
    fs.writeSync(f,Buffer.from('through'),0,7,0);crash()`,
  never: `fs.writeFileSync('a','nobody synced this');crash()`,
  cutShort: `const f=fs.openSync('a','w+');fs.writeSync(f,'0123456789');fs.fsyncSync(f);fs.ftruncateSync(f,3);crash()`,
  again: `const f=fs.openSync('b','w');fs.writeSync(f,'fresh');fs.fsyncSync(f);fs.renameSync('b','a');crash()`,
  notRenamed: `${kept}try{fs.renameSync(full('none'),full('a'))}catch{crash()}`,
  notEmptied: `${kept}try{fs.openSync(full('a'),'wx')}catch{crash()}`,
  linked: `${kept}fs.linkSync('a','b');fs.unlinkSync(full('b'));crash()`,
  emptied: `${kept}fs.writeFileSync('a','new');fs.closeSync(f);crash()`,
} as const

// Without a compiler the faults of disks are skipped as well, and the verdict of a run says so.
describe.runIf(shim.path !== undefined)('the disk shim', () => {
  test.for([
    ['what was not synced is gone', script.twoWrites, 'one'],
    ['old bytes come back', script.inPlace, 'a'.repeat(4096)],
    ['what was written with O_DSYNC is there', script.through, 'through'],
    ['a file that nobody synced is empty', script.never, ''],
    ['what was cut away and not synced comes back', script.cutShort, '0123456789'],
    ['a name is durable at once', script.again, 'fresh'],
    ['a rename that did not happen takes nothing', script.notRenamed, 'kept'],
    ['nor does an opening that was refused', script.notEmptied, 'kept'],
    ['a file that has lost one of two names is whole', script.linked, 'kept'],
    ['a file that was emptied has nothing durable', script.emptied, ''],
  ] as const)('after a loss of power: %s', async ([, text, left]) => {
    const { disk, data } = newDisk()
    run(disk, data, text)
    await disk.losePower(new Prng(1), false)
    expect(readFileSync(join(data, 'a'), 'utf8')).toBe(left)
    disk.close()
  })

  test('after a loss of power LevelDB has what it has synced, and no more', async () => {
    const { disk, data } = newDisk()
    const level = JSON.stringify(createRequire(import.meta.url).resolve('level'))
    const open = `const db=new (require(${level}).Level)('rows');`
    const write = `db.put('a','1',{sync:true}).then(()=>db.put('b','2')).then(crash)`
    run(disk, data, open + write)
    await disk.losePower(new Prng(1), false)
    const read = `db.keys().all().then((keys)=>console.log(keys.join()))`
    expect(run(disk, data, open + read).stdout).toBe('a\n')
    disk.close()
  })

  test('a folder behind a symbolic link keeps what was synced, and fails when it is told to', async () => {
    mkdirSync(join(folder, 'real'))
    symlinkSync('real', join(folder, 'linked'))
    const { disk, data } = newDisk(join(folder, 'linked'))
    run(disk, data, script.twoWrites)
    await disk.losePower(new Prng(1), false)
    expect(readFileSync(join(data, 'a'), 'utf8')).toBe('one')
    disk.order({ failSyncIn: 1 })
    expect(run(disk, data, script.twoWrites).stderr).toMatch(/EIO/)
    disk.close()
  })

  test('one that servers would not load is not offered', () => {
    const place = join(folder, 'my runs')
    mkdirSync(place)
    expect(buildDiskShim(place)).toEqual({
      path: undefined,
      why: expect.stringContaining('cannot be loaded'),
    })
  })

  test('a mere kill between two lives does not make a write durable', async () => {
    const { disk, data } = newDisk()
    run(disk, data, script.twoWrites)
    run(disk, data, `const f=fs.openSync('a','r+');fs.writeSync(f,'NOT',0);crash()`)
    expect(readFileSync(join(data, 'a'), 'utf8')).toBe('NOTtwo')
    expect(await disk.losePower(new Prng(1), false)).toEqual({ files: 1, bytes: 6 })
    expect(readFileSync(join(data, 'a'), 'utf8')).toBe('one')
    disk.close()
  })

  test('a kill in the middle of a note does not spoil the notes of the next life', async () => {
    const { disk, data } = newDisk()
    const journal = disk.environment['JEPSEN_LITE_DISK_JOURNAL'] ?? ''
    for (const name of ['b', 'c']) {
      run(disk, data, script.inPlace.replace(`'a'`, `'${name}'`))
      truncateSync(journal, statSync(journal).size - 2)
      disk.beforeStart()
    }
    run(disk, data, script.twoWrites)
    await disk.losePower(new Prng(1), false)
    expect(readFileSync(join(data, 'a'), 'utf8')).toBe('one')
    disk.close()
  })

  test('a torn loss leaves what was synced, and nothing but a part of the rest', async () => {
    const { disk, data } = newDisk()
    const synced = 'a'.repeat(2000)
    for (let seed = 0; seed < 4; seed++) {
      const script = `const f=fs.openSync('a','w');fs.writeSync(f,'${synced}');fs.fsyncSync(f);for(let i=0;i<5;i++)fs.writeSync(f,'b'.repeat(700));crash()`
      run(disk, data, script)
      await disk.losePower(new Prng(seed), true)
      const left = readFileSync(join(data, 'a'), 'latin1')
      expect(left.slice(0, 2000)).toBe(synced)
      expect(left.length).toBeLessThanOrEqual(5500)
    }
    disk.close()
  })

  test('the machine has another boot id after a loss of power, and the same after a kill', async () => {
    const { disk, data } = newDisk()
    const read = `console.log(fs.readFileSync('/proc/sys/kernel/random/boot_id','utf8'))`
    const before = run(disk, data, read).stdout
    expect(run(disk, data, read).stdout).toBe(before)
    await disk.losePower(new Prng(1), false)
    expect(run(disk, data, read).stdout).not.toBe(before)
    disk.close()
  })

  test.for([
    ['noSpace', { noSpace: true }, /ENOSPC/, 'failedWrites', ''],
    ['the second write', { failWriteIn: 2 }, /EIO.*write/, 'failedWrites', 'one'],
    ['the first sync', { failSyncIn: 1 }, /EIO.*fsync/, 'failedSyncs', 'onetwo'],
  ] as const)('a failing disk: %s', async ([, orders, says, counter, written]) => {
    const { disk, data } = newDisk()
    disk.order(orders)
    const text = `const f=fs.openSync('a','w');fs.writeSync(f,'one');fs.writeSync(f,'two');fs.fsyncSync(f);`
    // The disk reserve holds nothing that could be lost.
    const reserve = `const r=fs.openSync('reserve','w');fs.writeSync(r,'x');fs.fsyncSync(r);`
    const isFull = 'noSpace' in orders
    expect(run(disk, data, isFull ? text : reserve + text).stderr).toMatch(says)
    expect(readFileSync(join(data, 'a'), 'utf8')).toBe(written)
    expect(disk.counts[counter]).toBe(1)
    disk.order({})
    expect(run(disk, data, text).stderr).toBe('')
    disk.close()
  })

  test('slow and hanging syncs', async () => {
    const { disk, data } = newDisk()
    const sync = `const f=fs.openSync('a','w');const t=performance.now();fs.fsyncSync(f);console.log(performance.now()-t)`
    disk.order({ syncDelayMs: 150 })
    expect(Number(run(disk, data, sync).stdout)).toBeGreaterThanOrEqual(149)
    disk.order({ hangSync: true })
    const child = spawn(process.execPath, ['-e', `const fs=require('fs');${sync}`], {
      cwd: data,
      env: { ...process.env, ...disk.environment },
    })
    while (disk.counts.hungSyncs === 0) await new Promise((done) => setTimeout(done, 5))
    expect(child.exitCode).toBe(null)
    disk.order({})
    expect(await once(child, 'exit')).toEqual([0, null])
    disk.close()
  })
})

test('a torn loss may take a page out of the middle of what a file has grown by', () => {
  const synced = 'a'.repeat(5_000)
  const shapes = new Set<string>()
  for (let seed = 0; seed < 20; seed++) {
    const data = mkdtempSync(join(folder, 'grown-'))
    const path = join(data, 'a')
    writeFileSync(path, synced)
    const known = knownFiles(data)
    appendFileSync(path, 'b'.repeat(100_000))
    losePower({
      folder: data,
      journal: join(data, 'none'),
      known,
      random: new Prng(seed),
      torn: true,
    })
    const left = readFileSync(path, 'latin1')
    expect(left.slice(0, synced.length)).toBe(synced)
    shapes.add(left.includes(`b${'\0'.repeat(4_096)}b`) ? 'with a hole' : 'without')
  }
  expect(shapes).toEqual(new Set(['with a hole', 'without']))
})

test.for(['flip', 'zero', 'truncate'] as const)(
  'damage by %s stays within what was written, and away from notes for people',
  (kind) => {
    for (let seed = 0; seed < 20; seed++) {
      const data = join(folder, `damage-${kind}-${seed}`)
      mkdirSync(data)
      const bytes = Buffer.concat([Buffer.alloc(1500, 7), Buffer.alloc(4000)])
      writeFileSync(join(data, '0000000000000001.seg'), bytes)
      writeFileSync(join(data, 'LOG'), 'for people')
      expect(damage(data, new Prng(seed), kind)).toContain('0000000000000001.seg')
      const left = readFileSync(join(data, '0000000000000001.seg'))
      expect(left.equals(bytes)).toBe(false)
      expect(left.subarray(1500).some((byte) => byte !== 0)).toBe(false)
      expect(readFileSync(join(data, 'LOG'), 'utf8')).toBe('for people')
    }
  },
)

test('a sector that is zeroed held something, although a log is mostly fillers', () => {
  const data = join(folder, 'damage-fillers')
  mkdirSync(data)
  const path = join(data, '0000000000000001.seg')
  const frame = Buffer.concat([Buffer.alloc(300, 7), Buffer.alloc(4096 - 300)])
  const bytes = Buffer.concat([frame, frame, frame, frame])
  for (let seed = 0; seed < 20; seed++) {
    writeFileSync(path, bytes)
    damage(data, new Prng(seed), 'zero')
    expect(readFileSync(path).equals(bytes)).toBe(false)
  }
})

test('a file may go as a whole, and what the server set aside stays', () => {
  const data = join(folder, 'damage-remove')
  mkdirSync(join(data, 'damaged-then', 'log'), { recursive: true })
  for (const name of ['1.ldb', 'damaged-then/log/0000000000000001.seg'])
    writeFileSync(join(data, name), 'bytes')
  expect(damage(data, new Prng(1), 'remove')).toBe('1.ldb removed')
  expect(readdirSync(data)).toEqual(['damaged-then'])
  expect(setAside(data)).toEqual(['damaged-then: the store and the log'])
  expect(() => damage(data, new Prng(1), 'remove')).toThrow('nothing to damage')
})
