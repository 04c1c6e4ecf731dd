import { someAtOnce } from '../../src/limits.ts'

/** Calls `task` with 0 to `count` - 1, in this order, `most` of them at a time. The first failure ends it. */
export function soManyTimes(
  most: number,
  count: number,
  task: (i: number) => Promise<void>,
): Promise<void> {
  return someAtOnce(most, [...Array(count).keys()], task)
}
