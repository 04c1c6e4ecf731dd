// @ts-check
// The web app knows one server: the address of the page, without a path. This script leads it to where the
// nodes are: below the path of the page, which a proxy may have chosen; and on the node that should serve it
// (`cluster.js` lists them, the best one first). When that is gone, people go on talking at another one.
;(() => {
  'use strict'
  /** @type {{ apiKey: string, nodes: string[], isKept?: boolean }} */
  const cluster = /** @type {any} */ (window).flotilla
  const here = location.host
  const folder = location.pathname.slice(0, location.pathname.lastIndexOf('/') + 1)
  /** Those that the page may connect to, the best one first. */
  let nodes = cluster.nodes.length === 0 ? [here] : cluster.nodes
  // The browser has kept the page, and its own node does not answer (`service-worker.js`).
  if (cluster.isKept) {
    const own = here.replace(/^localhost:/, '127.0.0.1:')
    nodes = [...nodes.filter((it) => it !== own), ...nodes.filter((it) => it === own)]
  }
  /** The one that new connections and requests go to. */
  let node = nodes[0] ?? here
  /** How many connections the app has begun. */
  let begun = 0

  /** Others may write anything. Null: it is no address. @param {string | URL} address @param {string} [base] */
  const resolved = (address, base = location.href) => {
    try {
      return new URL(address, base)
    } catch {
      return null
    }
  }

  /**
   * Where a request of the app goes. Null: not to a node.
   * @param {string | URL} address
   */
  const leadTo = (address) => {
    const to = resolved(address)
    if (to === null || to.host !== here || !to.pathname.startsWith('/v0/')) return null
    to.host = node
    to.pathname = folder + to.pathname.slice(1)
    return to
  }

  /**
   * The whole address of a file of this cluster: the SDK adds the login token to no other. Of what somebody wrote it has
   * only the name of the file. Null: it is no such file. @param {string} address
   */
  const fileAt = (address) => {
    const to = resolved(address, location.origin)
    if (to === null || to.origin !== location.origin) return null
    const [, above, file] = to.pathname.match(/^(.*\/)(v0\/file\/s\/[\w-][\w.+-]*)$/) ?? []
    return above === '/' || above === folder ? location.origin + folder + file : null
  }
  Object.assign(cluster, { fileAt })

  /** The next node takes over. It is asked which ones are the best now, before the app connects again. */
  const moveOn = async () => {
    node = nodes[(nodes.indexOf(node) + 1) % nodes.length] ?? here
    if (nodes.length === 1) return
    const before = begun
    const answer = await fetch(`${location.protocol}//${node}/route`)
    if (!answer.ok || begun !== before) return
    /** @type {{ addresses: string[] }} */
    const { addresses } = await answer.json()
    // The browser lets the page connect only to those that were there when it was loaded.
    const best = addresses.filter((address) => nodes.includes(address))
    nodes = [...best, ...nodes.filter((address) => !best.includes(address))]
    if (begun === before) node = nodes[0] ?? here
  }

  // A phone that changes its network, or a laptop that has slept, may have a connection over which nothing comes, and
  // that nobody has closed. The browser would find out after a quarter of an hour.
  /** How often the page looks whether something has come, ms. */
  const lookMs = 5_000
  /** After so many looks in vain it asks the node for a sign of life, and after so many it gives the connection up. */
  const [asksAfter, endsAfter] = [6, 15]
  /** If so much time lies between two looks, the device has slept, and the node has closed the connection long ago, ms. */
  const sleptMs = 90_000
  /** After so many looks it gives up one that is not open yet. The line may just be slow, so later ones get longer. */
  let opensAfter = asksAfter

  /** Uploads and downloads that have not ended, and when each has moved last. @type {Map<XMLHttpRequest, number>} */
  const transfers = new Map()

  /** It went the way of a connection that was given up. But it may be what has filled a slow line. @param {XMLHttpRequest} transfer */
  const failWhenStill = (transfer) => {
    const look = () => {
      const moved = transfers.get(transfer)
      if (moved === undefined) return clearInterval(timer)
      if (Date.now() - moved < asksAfter * lookMs) return
      // After an error `uploads.js` tries again; an abort alone would say that somebody has cancelled.
      transfer.dispatchEvent(new ProgressEvent('error'))
      transfer.abort()
    }
    const timer = setInterval(look, lookMs)
    look()
  }

  /** Over a line that is gone, the browser would wait a minute for the other side before it says so. @param {WebSocket} socket */
  const giveUp = (socket) => {
    socket.close()
    socket.dispatchEvent(new CloseEvent('close'))
    socket.onclose = null
    for (const transfer of transfers.keys()) failWhenStill(transfer)
  }

  /** @param {WebSocket} socket */
  const watch = (socket) => {
    let [inVain, looked] = [0, Date.now()]
    const timer = setInterval(() => {
      const hasSlept = Date.now() - looked > sleptMs
      looked = Date.now()
      if (socket.readyState > 1) return // it is being closed
      inVain++
      const isOpen = socket.readyState === 1
      if (hasSlept || inVain === (isOpen ? endsAfter : opensAfter)) {
        if (!isOpen) opensAfter = endsAfter
        giveUp(socket)
      } else if (isOpen && inVain === asksAfter) socket.send('1') // which every node answers at once
    }, lookMs)
    socket.addEventListener('message', () => (inVain = 0))
    socket.addEventListener('close', () => clearInterval(timer))
  }

  class ClusterSocket extends window.WebSocket {
    /**
     * @param {string | URL} url
     * @param {string | string[]} [protocols]
     */
    constructor(url, protocols) {
      const to = leadTo(url)
      const chosen = node
      super(to ?? url, protocols)
      if (to === null) return
      begun++
      watch(this)
      // However it ended: the next one goes to another node, and stays where it succeeds.
      const next = () => {
        // If that node does not answer either, the app finds out, and moves on again.
        if (node === chosen) moveOn().catch(() => {})
      }
      this.addEventListener('close', next, { once: true })
    }
  }
  window.WebSocket = ClusterSocket

  const open = XMLHttpRequest.prototype.open
  /** @this {XMLHttpRequest} @param {[string, string | URL, ...any]} args */
  XMLHttpRequest.prototype.open = function (...args) {
    args[1] = leadTo(args[1]) ?? args[1]
    if (String(args[1]).includes('/v0/file/')) {
      const move = () => transfers.set(this, Date.now())
      move()
      for (const way of [this, this.upload]) way.addEventListener('progress', move)
      this.addEventListener('loadend', () => transfers.delete(this))
    }
    return open.apply(this, /** @type {any} */ (args))
  }

  const load = window.fetch
  window.fetch = (address, options) =>
    load(typeof address === 'string' ? (leadTo(address) ?? address) : address, options)

  /**
   * Where pictures and sounds come from: the page's own node may be gone.
   * @param {string} address
   */
  const sourceFor = (address) => {
    const to = resolved(address)
    if (to === null) return address // the browser shows a broken picture
    const led = leadTo(to)
    if (led !== null) return led.href
    if (to.host !== here || !to.pathname.startsWith(folder)) return address
    to.host = node
    return to.href
  }

  // React gives a new element its address in both ways, and later another one by the attribute.
  for (const { prototype } of [HTMLImageElement, HTMLMediaElement]) {
    const { setAttribute } = prototype
    /** @this {HTMLElement} @param {string} name @param {string} value */
    prototype.setAttribute = function (name, value) {
      setAttribute.call(this, name, name === 'src' ? sourceFor(value) : value)
    }
    const source = Object.getOwnPropertyDescriptor(prototype, 'src')
    Object.defineProperty(prototype, 'src', {
      ...source,
      /** @this {HTMLElement} @param {string} value */
      set(value) {
        source?.set?.call(this, sourceFor(value))
      },
    })
  }
  const { Audio } = window
  window.Audio = /** @type {any} */ (
    /** @param {string} [address] */
    function (address) {
      return new Audio(address === undefined ? address : sourceFor(address))
    }
  )

  // Parts of the app that it loads when somebody needs them. By then the page's node may be gone, or have another
  // version, so the browser gets them now, and keeps them.
  const parts = 'PARTS'.split(' ')
  window.addEventListener('load', async () => {
    try {
      for (const part of parts) await (await load(`umd/${part}?v=VERSION`)).blob()
      await keepPage()
    } catch {
      // The node is gone already. The app asks again, and says so.
    }
  })

  /** Leaves the page with the browser, so that it opens when its node is gone: `service-worker.js` takes it from there. */
  const keepPage = async () => {
    if (!window.isSecureContext) return
    await navigator.serviceWorker.register('service-worker.js')
    const home = location.origin + folder
    // Sounds come from the next node. Firefox has only parts of them, and would then keep nothing.
    const elsewhere = [`${home}v0/`, `${home}audio/`]
    const used = performance
      .getEntriesByType('resource')
      .map(({ name }) => name)
      .filter((name) => name.startsWith(home) && !elsewhere.some((it) => name.startsWith(it)))
    const name = `page ${home} VERSION`
    const kept = await caches.open(name)
    const has = new Set((await kept.keys()).map(({ url }) => url))
    const missing = new Set(used.filter((url) => !has.has(url)))
    await kept.addAll([...missing.add(home).add(`${home}cluster.js`)]) // these two change with the cluster
    for (const other of await caches.keys())
      if (other.startsWith(`page ${home} `) && other !== name) await caches.delete(other)
  }
})()
