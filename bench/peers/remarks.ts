/** From here on the load process has no time left, percent of one core: it runs on a single one. */
const clientBusyPercent = 90
/** From so much steal time on a rate says more about the neighbours of a virtual machine than about the system, percent. */
const disturbedPercent = 5

/** What a reader must know of a row, in words. */
export function remarksOn(row: {
  readonly clientCpuPercent: number
  readonly errors: number
  readonly stealPercent?: number
  readonly missing?: number
  readonly disorder?: number
}): string {
  const remarks: string[] = []
  if (row.clientCpuPercent >= clientBusyPercent) remarks.push('the load process was the limit')
  const { stealPercent = 0 } = row
  if (stealPercent >= disturbedPercent)
    remarks.push(`the host took up to ${stealPercent.toFixed(0)} % of the time`)
  if (row.errors > 0) remarks.push(`${row.errors} errors`)
  if ((row.missing ?? 0) > 0) remarks.push(`${row.missing} deliveries missing`)
  if ((row.disorder ?? 0) > 0) remarks.push(`${row.disorder} out of order`)
  return remarks.join(', ')
}
