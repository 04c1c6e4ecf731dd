import { promisify } from 'node:util'
import { expect, test, vi } from 'vitest'
import { SegmentChain } from '../../src/store/segment-chain.ts'
import { incarnationBytes, segmentHeadBytes } from '../../src/store/segment.ts'
import { FaultyDisk } from './faulty-disk.ts'

const sectorBytes = 4_096

/** A chain whose segment is more than half full, and that has failed with `error` to allocate the next one. */
async function withoutNextSegment(error: Error) {
  const disk = new FaultyDisk()
  const chain = new SegmentChain(disk, Buffer.alloc(incarnationBytes), 8 * sectorBytes, [])
  const roll = () => chain.roll(1, chain.offset, () => Buffer.alloc(sectorBytes - segmentHeadBytes))
  const append = (sectors: number) =>
    promisify(chain.append.bind(chain))(Buffer.alloc(sectors * sectorBytes))
  await roll()
  vi.spyOn(disk, 'create').mockRejectedValueOnce(error)
  await append(4)
  return { chain, roll, append }
}

test('P11: a disk that fails to allocate the next segment fails the next append', async () => {
  const error = Object.assign(new Error('fsync'), { code: 'EIO' })
  const { append } = await withoutNextSegment(error)
  await expect(append(1)).rejects.toBe(error)
})

test('after any other error the segment is used up first', async () => {
  const error = Object.assign(new Error('open'), { code: 'EACCES' })
  const { append, roll } = await withoutNextSegment(error)
  await append(1)
  await expect(roll()).rejects.toBe(error)
})

test('a lack of descriptors that has passed does not end the log', async () => {
  const error = Object.assign(new Error('open'), { code: 'EMFILE' })
  const { chain, append, roll } = await withoutNextSegment(error)
  await roll()
  await append(1)
  expect(chain.current.number).toBe(2)
})
