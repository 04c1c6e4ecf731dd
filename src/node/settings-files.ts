import { readFileSync } from 'node:fs'
import { ConfigRefused } from '../config/cluster-file.ts'
import { readAnyText } from '../config/edited-file.ts'
import type { OptionName, Options } from '../config/options.ts'
import { asError } from '../errors.ts'
import { readS3Settings } from '../files/bucket.ts'
import { readHookSettings } from '../hooks/settings.ts'
import { readKimTokens } from '../kim/tokens.ts'
import { readProviderSettings } from '../providers/settings.ts'
import { readPushSettings, readServiceAccount } from '../push/settings.ts'
import { readCodeSettings } from '../validators/settings.ts'

/** How the rooms read the files that options name. Certificates are checked apart (config/certificates.ts). */
const readers: { readonly [name in OptionName]?: (path: string) => unknown } = {
  hooks: readHookSettings,
  push(path) {
    const { fcm } = readPushSettings(path)
    if (fcm !== undefined) readServiceAccount(path, fcm.serviceAccount)
  },
  'turn-secret': readTurnSecret,
  'code-delivery': readCodeSettings,
  'login-providers': readProviderSettings,
  'kim-tokens': readKimTokens,
  'file-s3': readS3Settings,
  'backup-s3': readS3Settings,
  'backup-key-file': (path) => readFileSync(path),
}

/** Reads every file that an option names. Throws ConfigRefused with all that cannot be used. */
export function checkSettingsFiles(options: Options): void {
  const complaints = Object.entries(readers).flatMap(([name, read]) => {
    const path = String(options[name as OptionName])
    if (path === '') return []
    try {
      read(path)
      return []
    } catch (error) {
      const says = asError(error).message
      const cure = `correct ${path}, let this user read it, or name another file`
      return [{ at: `options.${name}`, says, cure }]
    }
  })
  if (complaints.length > 0) throw new ConfigRefused('a file of settings', complaints)
}

/** Reads the secret that is shared with the TURN servers. A line end behind it does not count. */
export function readTurnSecret(path: string): string {
  const secret = path === '' ? '' : readAnyText(path).trim()
  if (path !== '' && secret === '') throw new Error(`turn-secret: ${path} is empty`)
  return secret
}
