import { existsSync, readFileSync } from 'node:fs'
import { extname, join } from 'node:path'
import type { FastifyInstance } from 'fastify'

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
}

const files = [
  'index.html',
  'console.css',
  'console.js',
  'api.js',
  'chart.js',
  'figures.js',
  'page.js',
  'people.js',
  'report-text.js',
  'ring.js',
  'icon.svg',
]

/** Nothing from elsewhere runs in the page, and no other page may frame it. */
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self'",
  "connect-src 'self'",
  "frame-ancestors 'none'",
  "form-action 'none'",
  "base-uri 'none'",
].join('; ')

/**
 * Serves the operators' page at `/`. The page holds no facts: it asks the endpoints for them, which check who
 * asks. No routes if the page was not built.
 */
export function consoleRoutes(app: FastifyInstance, folder: string): void {
  if (!existsSync(folder)) return
  for (const file of files) {
    const content = readFileSync(join(folder, file))
    app.get(file === 'index.html' ? '/' : `/${file}`, (_request, reply) =>
      reply
        .headers({
          'content-type': types[extname(file)],
          'content-security-policy': policy,
          'x-content-type-options': 'nosniff',
          'referrer-policy': 'no-referrer',
          'cache-control': 'no-cache',
        })
        .send(content),
    )
  }
}
