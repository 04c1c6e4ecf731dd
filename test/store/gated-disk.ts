import type { DiskFile } from '../../src/store/disk.ts'
import { FaultyDisk } from './faulty-disk.ts'

/** Its reads of segments wait while `gate` is set. */
export class GatedDisk extends FaultyDisk {
  gate: Promise<void> | null = null
  waiting = 0

  /** Reads that begin from now on wait until the returned function is called. */
  hold(): () => void {
    let open = (): void => {}
    this.gate = new Promise((resolve) => (open = resolve))
    return open
  }

  override async create(name: string, bytes: number): Promise<DiskFile> {
    const file = await super.create(name, bytes)
    const read = async (position: number, length: number): Promise<Buffer> => {
      if (this.gate !== null) this.waiting++
      await this.gate
      return file.read(position, length)
    }
    return { ...file, read }
  }
}
