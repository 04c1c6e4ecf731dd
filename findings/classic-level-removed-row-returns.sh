#!/usr/bin/env bash
# classic-level 3.0.0 brings LevelDB 1.20, without the cure of LevelDB's issue 320. If it compacts while a snapshot or an iterator
# is open, a row that was deleted can come back later. Seen: "with an iterator: 1200000 bytes", "without: deleted". Exits 0 while
# that is so.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
npm init -y >/dev/null
npm install --no-audit --no-fund classic-level@3.0.0 >/dev/null 2>&1
node -e '
const { randomBytes } = require("node:crypto")
const { ClassicLevel } = require("classic-level")
const large = () => randomBytes(1_200_000)
async function run(folder, isReading) {
  const db = new ClassicLevel(folder, { valueEncoding: "buffer", writeBufferSize: 16 * 2 ** 20 })
  for (const key of ["a", "c", "d", "e"]) await db.put(key, large())
  await db.compactRange("x", "y")
  await db.del("aa")
  await db.compactRange("a", "z")
  const reader = isReading ? db.iterator() : null
  for (let n = 0; n < 3; n++) await db.put("b", large())
  await db.put("z", Buffer.from("z"))
  await db.compactRange("z", "z")
  await db.del("b")
  await db.put("z", Buffer.from("z"))
  await db.compactRange("z", "z")
  await reader?.close()
  await db.compactRange("a", "z")
  const value = await db.get("b")
  await db.close()
  return value === undefined ? "deleted" : `${value.length} bytes`
}
run("one", true).then(async (reading) => {
  const alone = await run("two", false)
  console.log("with an iterator:", reading)
  console.log("without:", alone)
  process.exit(reading !== "deleted" && alone === "deleted" ? 0 : 1)
})
'
