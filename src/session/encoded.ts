import type { Encoding } from '../edge/server-message.ts'
import type { Logger } from '../ports.ts'

/**
 * The bytes of a message, or of a run of them. Null: the codec has thrown. It gets values that other users have chosen and that
 * are stored, so that would end every node at which somebody reads them (P10).
 */
export function encoded<Bytes>(
  message: { as(encoding: Encoding): Bytes },
  encoding: Encoding,
  { sid, deps }: { readonly sid: string; readonly deps: { readonly logger: Logger } },
): Bytes | null {
  try {
    return message.as(encoding)
  } catch (error) {
    deps.logger.error({ error: String(error), sid }, 'a message could not be encoded for a client')
    return null
  }
}
