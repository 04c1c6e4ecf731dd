import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import type { Server } from 'node:net'
import { minKeyBytes } from '../../backup/seal.ts'
import { splitAddress } from '../../config/address.ts'
import { checkCertificates, clientCertificate, readCertificate } from '../../config/certificates.ts'
import type { CertificateRemark } from '../../config/certificates.ts'
import { ConfigRefused } from '../../config/cluster-file.ts'
import type { Addresses } from '../../config/cluster-file.ts'
import type { NodeConfig } from '../../config/config.ts'
import { optionNames } from '../../config/options.ts'
import { otherFactorCure, riskOfFactor } from '../../config/replication-factor.ts'
import { refuseOpenSecrets } from '../../config/secret-versions.ts'
import { readSecret } from '../../config/secrets.ts'
import { slipsOf } from '../../config/slips.ts'
import { checkSettingsFiles } from '../../node/settings-files.ts'
import { readListener } from '../../session/listener-text.ts'

/** Reads the files that a start reads. Throws ConfigRefused; returns what else there is to say. */
export async function checkForStart(
  config: Omit<NodeConfig, 'self'>,
): Promise<CertificateRemark[]> {
  const { cluster, nodes, options, joined } = config
  // Others make their secret at the first start.
  if (cluster.profile === 'production' || joined !== null) readSecret(cluster.secret)
  for (const { data } of nodes) refuseOpenSecrets(data)
  checkSettingsFiles(options)
  checkBackupKey(options['backup-key-file'])
  const addresses = nodes.map(({ client }) => client)
  return [
    ...(await checkCertificates(options, addresses, Date.now())),
    ...slipsOf(config).map((slip) => ({ ...slip, isRefused: false })),
    ...factorRemarks(cluster.replicationFactor),
    ...backupRemarks(options['backup-folder']),
  ]
}

/**
 * Throws unless a node that is about to join could start: it reads the files, and listens for a moment. `own`: the
 * addresses of the node that a person has named. The others were chosen because they are free.
 */
export async function checkNewNode(config: NodeConfig, own: Partial<Addresses>): Promise<void> {
  const { self, options } = config
  checkSettingsFiles(options)
  // A node starts with a certificate for clients that has ended, and the cluster may need it now. Without links it is of no use.
  if (options['client-tls-cert'] !== '') readCertificate(options, clientCertificate)
  await checkCertificates({ ...options, 'client-tls-cert': '' }, [], Date.now())
  const named = { ...own, ...self.listen, ...(self.api === undefined ? {} : { api: self.api }) }
  const places = [
    ...Object.entries(named).map(([kind, text]) => ({
      what: `the ${kind} address`,
      ...splitAddress(text),
    })),
    ...optionNames
      .filter((name) => name.endsWith('-listen'))
      .flatMap((what) =>
        (options[what] as readonly string[]).map((text) => ({ what, ...readListener(text) })),
      ),
  ]
  // All at the same time, because two may be the same.
  const servers: Server[] = []
  try {
    for (const { what, host, port } of places) {
      const server = createServer((socket) => socket.destroy()).listen(port, host)
      await once(server, 'listening').catch((cause: Error) => {
        throw new Error(`${what} cannot be used: ${cause.message}`, { cause })
      })
      servers.push(server)
    }
  } finally {
    await Promise.all(servers.map((server) => once(server.close(), 'close')))
  }
}

/** A node starts with such a key, and each of its backups fails. */
function checkBackupKey(file: string): void {
  if (file === '' || readFileSync(file).length >= minKeyBytes) return
  const says = `${file} has fewer than ${minKeyBytes} bytes: no backup is made with it`
  const cure = 'make another one: flotilla key new --secret-file FILE'
  throw new ConfigRefused('the key of backups', [{ at: 'options.backup-key-file', says, cure }])
}

/** Also for one node: the factor stays when others join. */
function factorRemarks(replicationFactor: number): CertificateRemark[] {
  const says = riskOfFactor(replicationFactor)
  if (says === '') return []
  return [{ at: 'cluster.replicationFactor', says, cure: otherFactorCure, isRefused: false }]
}

/** Where a share is not mounted, the nodes would make the folder on their own disks. */
function backupRemarks(folder: string): CertificateRemark[] {
  if (folder === '' || existsSync(folder)) return []
  const says = `there is no ${folder} on this machine`
  const cure = 'mount the share that all nodes see; otherwise each makes a folder on its own disk'
  return [{ at: 'options.backup-folder', says, cure, isRefused: false }]
}
