#!/usr/bin/env bash
# classic-level 3.0.0: `iterator.close()` does not free the binding's copy of the rows that the iterator has read last. That copy
# stays until V8 collects the iterator, and V8 does not know of it: `process.memoryUsage()` shows it only in `rss`.
# Seen with 200 closed iterators that have each read 500 kB: "MB outside V8: 97 while they are referenced, 1 without".
# Exits 0 while that is so. Linux with glibc.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
npm init -y >/dev/null
npm install --no-audit --no-fund classic-level@3.0.0 >/dev/null 2>&1
# With this, malloc gives each large value back to the system as soon as it is freed.
MALLOC_MMAP_THRESHOLD_=65536 node --expose-gc -e '
const { setTimeout: pause } = require("node:timers/promises")
const { ClassicLevel } = require("classic-level")
async function outside() {
  for (let n = 0; n < 3; n++) await pause(50, gc())
  const { rss, heapTotal, external } = process.memoryUsage()
  return (rss - heapTotal - external) / 2 ** 20
}
async function main() {
  const db = new ClassicLevel("db", { valueEncoding: "buffer" })
  await db.put("a", Buffer.alloc(500_000, 1))
  const closed = []
  async function read() {
    const iterator = db.iterator({ highWaterMarkBytes: 2 ** 20 })
    await iterator.nextv(10)
    await iterator.close()
    closed.push(iterator)
  }
  await read()
  const before = await outside()
  for (let n = 0; n < 200; n++) await read()
  const held = Math.round((await outside()) - before)
  closed.length = 0
  const freed = Math.round((await outside()) - before)
  console.log(`MB outside V8: ${held} while they are referenced, ${freed} without`)
  await db.close()
  process.exit(held > 80 && freed < 20 ? 0 : 1)
}
main()
'
