import { unescape } from 'node:querystring'

/** An address as messages may show it. It may be no URL at all, and a password may hold `/` or `@`: so all before the last `@` goes. */
export function shownUrl(text: string): string {
  return text.replace(/^(\w+:\/\/)?.*@/s, '$1[redacted]@')
}

/** True if the address holds a name or a password. */
export function hasLogin({ username, password }: URL): boolean {
  return username !== '' || password !== ''
}

/** `text` must be a URL. */
export function withoutPassword(text: string): string {
  const url = new URL(text)
  if (!hasLogin(url)) return text
  url.username = ''
  url.password = ''
  return url.href
}

/**
 * `Request` refuses a URL with user and password, and quotes them in its error. Here they become the header `authorization`, unless
 * there is one, as in Node's `http`.
 */
export function requestTo(url: string, init: RequestInit): Request {
  const { username, password } = new URL(url)
  const headers = new Headers(init.headers)
  if (`${username}${password}` !== '' && !headers.has('authorization')) {
    const login = Buffer.from(unescape(`${username}:${password}`))
    headers.set('authorization', `Basic ${login.toString('base64')}`)
  }
  return new Request(withoutPassword(url), { ...init, headers })
}
