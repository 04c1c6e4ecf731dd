// Requests to the node that served the page. The admin token stays in this tab.
const key = 'flotilla-admin-token'
const refused = 'The nodes do not accept this token.'
/** How long a node may send nothing, ms. Above: the request fails. The whole answer may take any time. */
const maxSilenceMs = 10_000

export const isSignedIn = () => sessionStorage.getItem(key) !== null

export async function api(
  path,
  { method = 'GET', body, signal, token = sessionStorage.getItem(key) } = {},
) {
  signal?.throwIfAborted() // nobody wants this page any more
  const headers = { 'x-flotilla-operator': 'console' }
  if (token !== null) headers.authorization = `Bearer ${token}`
  if (body !== undefined) headers['content-type'] = 'application/json'
  const unsure = method === 'GET' ? '' : ' The change may have been made all the same.'
  const request = { method, headers, body: body === undefined ? undefined : JSON.stringify(body) }
  const { response, answer } = await fetchJson(`v1/${path}`, request, signal).catch(() => {
    throw new Error(`This node does not answer. Open the console of another one.${unsure}`)
  })
  // It was cut, or comes from a proxy.
  if (response.ok && answer === null)
    throw new Error('The answer cannot be read. If you have changed something, look whether it holds.')
  if (response.ok) return answer
  if (response.status !== 401)
    throw new Error(answer?.says ?? answer?.error ?? `The node answered ${response.status}.${unsure}`)
  // Otherwise somebody is trying a token, or has signed in since the request was sent.
  if (token === sessionStorage.getItem(key)) signOut()
  throw new Error(token === null ? 'Sign in to see this cluster.' : refused)
}

/** Rejects if no headers come. `answer` is null if the body is cut, or is no JSON. */
async function fetchJson(url, request, signal) {
  const ending = new AbortController()
  const end = () => ending.abort()
  let silence
  const waitAnew = () => {
    clearTimeout(silence)
    silence = setTimeout(end, maxSilenceMs)
  }
  // On a slow line, an answer that nobody wants would hold up the next one.
  signal?.addEventListener('abort', end)
  try {
    waitAnew()
    const response = await fetch(url, { ...request, signal: ending.signal })
    return { response, answer: await readJson(response, waitAnew).catch(() => null) }
  } finally {
    clearTimeout(silence)
    signal?.removeEventListener('abort', end)
  }
}

/** Calls `waiting` each time it begins to wait for more bytes. */
async function readJson({ body }, waiting) {
  const [reader, decoder] = [body.getReader(), new TextDecoder()]
  for (let text = ''; ; ) {
    waiting()
    const { done, value } = await reader.read()
    text += decoder.decode(value, { stream: !done })
    if (done) return JSON.parse(text)
  }
}

/** The dialog opens by itself only once: whoever has closed it has the button. */
let hasAsked = false

/** The node wants a token, or another one: it changes with the secret of the cluster. */
function signOut() {
  sessionStorage.removeItem(key)
  document.dispatchEvent(new Event('signed-out'))
  if (!hasAsked) signIn()
}

/** Asks for the token until a node accepts it, or the person gives up. */
export function signIn() {
  const dialog = document.querySelector('#login')
  const input = document.querySelector('#token')
  const wrong = document.querySelector('#wrong')
  hasAsked = true
  wrong.hidden = true
  input.value = ''
  dialog.showModal()
  document.querySelector('#cancel').onclick = () => dialog.close()
  dialog.querySelector('form').onsubmit = async (event) => {
    event.preventDefault()
    const token = input.value.trim()
    try {
      if (/[^!-~]/.test(token)) throw new Error(refused) // tokens are ASCII, and a header cannot hold everything
      await api('deliveries', { token }) // it needs the token, and a node answers it without a majority
    } catch (error) {
      wrong.textContent = error.message
      wrong.hidden = false
      return
    }
    sessionStorage.setItem(key, token)
    hasAsked = false
    dialog.close()
    document.dispatchEvent(new Event('signed-in'))
  }
}

/** Reports of one user that are shown. Above: their older ones are not, or a flood would hide those of everybody else. */
export const mostOfUser = 10

/** Pages of reports that are read. Above: those in the middle are left out, or a flood would keep the view loading. */
const maxReportPages = 100

/**
 * The latest `most` reports, newest first; how many were read, and whether that is all; and `[user, count]` of whoever has sent
 * most of these.
 */
export async function latestReports(most, signal) {
  const [latest, counts] = [[], new Map()]
  let [count, busiest] = [0, ['', 0]]
  const isAll = await readReports(signal, (report) => {
    const ofUser = latest.filter(({ from }) => from === report.from)
    if (ofUser.length === mostOfUser) latest.splice(latest.indexOf(ofUser[0]), 1)
    if (latest.push(report) > most) latest.shift()
    const sent = (counts.get(report.from) ?? 0) + 1
    counts.set(report.from, sent)
    if (sent > busiest[1]) busiest = [report.from, sent]
    count++
  })
  return { latest: latest.toReversed(), count, isAll, busiest }
}

/** A node gives reports by pages, the oldest first. False: some were left out. */
async function readReports(signal, take) {
  let [since, last, isAll] = [1, Infinity, true]
  for (let left = maxReportPages - 1; left >= 0; left--) {
    const { messages, next } = await api(`topics/sys/messages?since=${since}`, { signal })
    for (const report of messages) take(report)
    if (next === null || next > last) return isAll
    if (left === maxReportPages / 2) last = (await api('topics/sys', { signal })).seq
    // The second half of the pages is to end with the newest report, if they hold as many as this one.
    since = last === Infinity ? next : Math.max(next, last + 1 - left * messages.length)
    isAll &&= since === next
  }
  return false
}

/** Users or topics, until there are `enough`. A page may be empty though others follow: each looks at some partitions. */
export async function searchPages(what, typed, enough, signal) {
  // Reports name a channel as its readers do, and the list as its writers do.
  const text = typed.trim().replace(/^chn(?=[\w-]{11}$)/, 'grp')
  const found = []
  let next = ''
  while (next !== null && found.length < enough) {
    const page = await api(`${what}?${new URLSearchParams({ text, after: next })}`, { signal })
    found.push(...page.found)
    next = page.next
  }
  return { found, next }
}
