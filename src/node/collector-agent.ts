import { readFileSync } from 'node:fs'
import { Agent } from 'node:http'
import { Agent as TlsAgent } from 'node:https'

/**
 * Makes the connections to an OpenTelemetry collector. The exporter's own agent obeys `HTTP_PROXY`, and would give spans and
 * password to a proxy that was set for other programs. The variables for certificates count only for that agent, so this one
 * reads them, too. Throws if they name a file that cannot be read.
 */
export function collectorAgent(url: string): Agent {
  if (new URL(url).protocol === 'http:') return new Agent({ keepAlive: true })
  return new TlsAgent({
    keepAlive: true,
    ca: namedFile('CERTIFICATE'),
    cert: namedFile('CLIENT_CERTIFICATE'),
    key: namedFile('CLIENT_KEY'),
  })
}

function namedFile(what: string): Buffer | undefined {
  for (const variable of [`OTEL_EXPORTER_OTLP_TRACES_${what}`, `OTEL_EXPORTER_OTLP_${what}`]) {
    const path = process.env[variable] ?? ''
    if (path.trim() === '') continue
    try {
      return readFileSync(path)
    } catch (cause) {
      throw new Error(`${variable} names ${path}, which cannot be read`, { cause })
    }
  }
  return undefined
}
