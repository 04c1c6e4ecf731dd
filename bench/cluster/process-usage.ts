import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'

/** Reads /proc. On other systems than Linux there are no figures. */
const ticksPerSecond = 100
const kbPerPage = 4

/** CPU seconds that the processes have used so far. NaN: not known. */
export function cpuSeconds(pids: readonly number[]): number {
  let ticks = 0
  for (const pid of pids) {
    const fields = statFields(pid)
    ticks += fields === undefined ? Number.NaN : Number(fields[11]) + Number(fields[12])
  }
  return ticks / ticksPerSecond
}

/** Memory of the processes in kB (1,024 bytes). NaN: not known. */
export function residentKb(pids: readonly number[]): number {
  let pages = 0
  for (const pid of pids) {
    const fields = statFields(pid)
    pages += fields === undefined ? Number.NaN : Number(fields[21])
  }
  return pages * kbPerPage
}

/**
 * The part of that memory which is the processes' own, in kB. The rest are pages of files, mostly of Node itself: all processes
 * of a machine share them, and the kernel takes them back when it likes. NaN: not known.
 */
export function privateKb(pids: readonly number[]): number {
  let kb = 0
  for (const pid of pids)
    kb += Number(/^RssAnon:\s*(\d+)/m.exec(procText(pid, 'status') ?? '')?.[1])
  return kb
}

/** What one of the processes takes on average: of a core during the next `seconds`, and of memory at their end. */
export async function useOver(
  seconds: number,
  pids: readonly number[],
): Promise<{ cpuPercent: number; residentMb: number; privateMb: number }> {
  const before = cpuSeconds(pids)
  await pause(seconds * 1_000)
  return {
    cpuPercent: ((cpuSeconds(pids) - before) * 100) / seconds / pids.length,
    residentMb: residentKb(pids) / 1_024 / pids.length,
    privateMb: privateKb(pids) / 1_024 / pids.length,
  }
}

/** The fields of /proc/PID/stat behind the name, which may contain blanks and brackets. */
function statFields(pid: number): string[] | undefined {
  const text = procText(pid, 'stat')
  return text?.slice(text.lastIndexOf(')') + 2).split(' ')
}

function procText(pid: number, name: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1')
  } catch {
    return undefined // the process is gone, or the system has no such file
  }
}
