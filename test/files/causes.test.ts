import { afterEach, expect, test } from 'vitest'
import { closeServers, says, serverOf, takes } from './bucket-server.ts'
import { FileWorld } from './file-world.ts'

// A refusal names what has failed: the cures have nothing in common.
afterEach(closeServers)

const headers = { 'x-tinode-apikey': 'key', 'x-tinode-auth': 'Token x' }

async function ctrlOf(answer: Promise<Response>) {
  type Params = { url: string; error?: string }
  const { ctrl } = (await (await answer).json()) as { ctrl: { code: number; params: Params } }
  return { code: ctrl.code, ...ctrl.params }
}

function upload(world: FileWorld) {
  const body = new FormData()
  body.append('file', new Blob(['some text']), 'a')
  return ctrlOf(fetch(world.url(1, '/v0/file/u/'), { method: 'POST', headers, body }))
}

/** How an upload at node 1 ends after `spoil`, and a download there of an earlier one. */
async function refusals(world: FileWorld, spoil: () => void) {
  const { code, url } = await upload(world)
  expect(code).toBe(200)
  spoil()
  return [await upload(world), await ctrlOf(fetch(world.url(1, url), { headers }))]
}

const both = (error: string) => [
  { code: 503, error },
  { code: 503, error },
]

test('the bucket', async () => {
  let isOpen = true
  const endpoint = await serverOf((request, response) => {
    if (!isOpen) return says(403, 'AccessDenied')(request, response)
    return (request.method === 'PUT' ? takes : says(404, 'NoSuchKey'))(request, response)
  })
  await using world = await FileWorld.of(
    1,
    {},
    { endpoint, accessKeyId: 'a', secretAccessKey: 'b' },
  )
  expect(await refusals(world, () => (isOpen = false))).toEqual(both('bucket-failed'))
})

test('the nodes that keep the file', async () => {
  await using world = await FileWorld.of(2)
  world.keepers = [2]
  const stop = () => (world.nodes.get(2)!.isUp = false)
  expect(await refusals(world, stop)).toEqual(both('no-copies'))
})

test('the owner of its partition', async () => {
  await using world = await FileWorld.of(1)
  expect(await refusals(world, () => (world.isCutOff = true))).toEqual(both('no-owner'))
})

test('an option in which this node differs', async () => {
  await using world = await FileWorld.of(1)
  world.otherKeepers = ['n2']
  expect(await upload(world)).toEqual({ code: 503, error: 'storage-differs' })
})
