// @ts-check
// Opens the page when its node is gone. Shows notices while the page is closed, and opens the chat of one that is
// clicked. `src/push/notice.ts` says what is in a notice.
'use strict'
const worker = /** @type {any} */ (self)

worker.addEventListener('install', () => worker.skipWaiting())
worker.addEventListener('activate', (/** @type {any} */ event) =>
  event.waitUntil(worker.clients.claim()),
)

/** How long a node may take for a part of the page that the browser has kept, ms. */
const patienceMs = 5_000

worker.addEventListener('fetch', (/** @type {any} */ event) => {
  const { method, url } = event.request
  const { scope } = worker.registration
  if (method !== 'GET' || !url.startsWith(scope) || url.startsWith(`${scope}v0/`)) return
  event.respondWith(partOfPage(event.request))
})

/**
 * From the node, or as `connect.js` has kept it if the node does not answer, or a proxy says that it does not.
 * @param {Request} request
 */
async function partOfPage(request) {
  const kept = await caches.match(request)
  if (kept === undefined) return fetch(request)
  // What has its version in the address never changes.
  if (new URL(request.url).searchParams.has('v')) return kept
  const late = new Promise((resolve) => setTimeout(resolve, patienceMs))
  const answered = fetch(request).then(
    (answer) => (answer.status < 500 ? answer : undefined),
    () => undefined,
  )
  return (await Promise.race([answered, late])) ?? withoutNode(request, kept)
}

/**
 * The list of nodes as it was kept also says that this one does not answer. So the page begins at another one.
 * @param {Request} request
 * @param {Response} kept
 */
async function withoutNode({ url }, kept) {
  if (!url.endsWith('/cluster.js')) return kept
  const [list] = (await kept.text()).split('\n') // the page may keep the answer again
  return new Response(`${list}\nflotilla.isKept=true\n`, { headers: kept.headers })
}

worker.addEventListener('push', (/** @type {any} */ event) =>
  event.waitUntil(show(event.data.json())),
)

/** @param {any} notice */
async function show({ topic, seq, title, text, at, badge }) {
  // Where apps have icons with a number.
  await worker.navigator.setAppBadge?.(badge)
  const [shown] = await worker.registration.getNotifications({ tag: topic })
  // A notice may come twice, or behind a later one.
  if (shown?.data.seq >= seq) return
  await worker.registration.showNotification(title, {
    body: text,
    icon: 'img/logo96.png',
    badge: 'img/badge96.png',
    // A later notice of the topic replaces this one, and is heard as well.
    tag: topic,
    renotify: true,
    timestamp: at,
    data: { topic, seq },
  })
}

worker.addEventListener('notificationclick', (/** @type {any} */ event) => {
  event.notification.close()
  event.waitUntil(openChat(event.notification.data.topic))
})

/**
 * In a window that shows the page, or in a new one.
 * @param {string} topic
 */
async function openChat(topic) {
  const { scope } = worker.registration
  // With this mark `memberships.js` joins no chat.
  const address = new URL(`#/${topic}?notice=1`, scope).href
  const windows = await worker.clients.matchAll({ type: 'window' })
  const open = windows.find((/** @type {any} */ { url }) => url.startsWith(scope))
  if (open === undefined) return worker.clients.openWindow(address)
  await open.navigate(address)
  await open.focus()
}
