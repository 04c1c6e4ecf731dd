import type { ServerResponse } from 'node:http'

/** The most that one write of a response has, bytes. A line of 128 kbit/s needs 16 s for it. */
export const maxWriteBytes = 256 * 1024

/** The node sees only whole writes end. With larger ones a slow client would look like one that takes nothing. */
export async function writtenInBlocks(response: ServerResponse, chunk: Uint8Array): Promise<void> {
  for (let at = 0; at < chunk.length && !response.destroyed; at += maxWriteBytes) {
    await written(response, chunk.subarray(at, at + maxWriteBytes))
  }
}

/** Resolves when the kernel has the chunk, so that its memory is free, or when the client has gone. */
function written(response: ServerResponse, chunk: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      response.off('close', end)
      resolve()
    }
    response.on('close', end)
    response.write(chunk, end)
  })
}
