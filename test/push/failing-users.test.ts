import { describe, expect, test } from 'vitest'
import { virtualWay } from './virtual-way.ts'

/** Users can make a service fail for their own devices: by more notices than it allows for one, or by tokens that a program stumbles over. */
describe.for([
  ['that users name', true],
  ['of the operator', false],
] as const)('P10: at a service %s', ([, isAnyServer]) => {
  const service = (takes: (id: string) => boolean) =>
    virtualWay((id) => ({ isTaken: takes(id), ms: 10 }), undefined, isAnyServer)

  test.for([
    ['one device', () => 'a/bad'],
    ['ever new devices', (n: number) => `a/bad${n}`],
  ] as const)('a user who fails with %s pauses nothing for others', async ([, deviceOf]) => {
    const { time, seen, send } = service((id) => id === 'a/ann')
    for (let n = 0; n < 200; n++) {
      send(deviceOf(n), 'eve', `grp${n}`)
      if (n >= 100) await time.advance(1_000)
    }
    send('a/ann', 'ann')
    send(deviceOf(200), 'eve', 'grpLast')
    await time.advance(100)
    expect(seen.taken).toEqual(['a/ann'])
  })

  test('ever new devices of one user do not pass the retry of another', async () => {
    let tries = 0
    const { time, seen, send } = service((id) => id === 'a/ann' && tries++ > 0)
    for (let n = 0; n < 200; n++) {
      if (n === 100) send('a/ann', 'ann')
      send(`a/bad${n}`, 'eve', `grp${n}`)
      await time.advance(1_000)
    }
    expect(seen.taken).toEqual(['a/ann'])
  })

  test('it is spared when it is down, also if all notices are for one device', async () => {
    const { time, seen, send } = service(() => false)
    for (let n = 0; n < 200; n++) send('a/ann', 'ann', `grp${n}`)
    await time.advance(600_000)
    expect(seen.tried.length).toBeLessThan(60)
  })
})
