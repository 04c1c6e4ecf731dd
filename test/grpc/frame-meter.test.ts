import { expect, test } from 'vitest'
import { FrameMeter } from '../../src/grpc/frame-meter.ts'
import { SlowReads } from '../session/slow-reads.ts'
import { pair } from '../tcp/socket-pair.ts'

test.for([
  [false, true],
  [true, false],
])(
  'P10: a connection that goes on while it is held is cut; shared: %s',
  async ([isShared, isCut]) => {
    const { accepted } = await pair()
    const meter = new FrameMeter(accepted, 'here', isShared!, new SlowReads())
    for (const ms of [700, 300, 300]) meter.add(ms)
    expect(accepted.destroyed).toBe(false)
    meter.add(5)
    expect(accepted.destroyed).toBe(isCut)
  },
)
