import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { makeOwnCertificates } from '../../src/cli/cluster/own-certificates.ts'

/** For a server on this machine, by an authority that nobody knows. */
export async function untrustedCertificate(
  madeAt = Date.now(),
): Promise<{ cert: Buffer; key: Buffer }> {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-untrusted-'))
  try {
    await makeOwnCertificates(folder, madeAt)
    const read = (file: string): Buffer => readFileSync(join(folder, 'tls', file))
    return { cert: read('node.pem'), key: read('node-key.pem') }
  } finally {
    rmSync(folder, { recursive: true })
  }
}
