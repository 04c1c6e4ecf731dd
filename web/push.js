// @ts-check
// Notices of new messages while the page is closed. The web app has a switch for them, and code for Firebase behind
// it. `app-changes.mjs` puts this script there instead: it subscribes at the browser's own push service, and tells a node.
;(() => {
  'use strict'
  /**
   * @typedef {{
   *   tinode: { getAuthToken(): { token: string }, getCurrentUserID(): string },
   *   setState(state: { desktopAlerts: boolean }): void,
   *   handleError(text: string, level: string): void,
   * }} App
   */
  const { flotilla } = /** @type {any} */ (window)
  /** @type {{ apiKey: string, pushKey?: string }} */
  const { apiKey, pushKey } = flotilla
  const isPossible = pushKey !== undefined && window.isSecureContext && 'PushManager' in window
  /** In the storage of the page: 'off', or whose notices this browser gets. */
  const item = 'notices'
  /** Takes back the wait for a click. */
  let stopWaiting = () => {}
  /** Who has subscribed since this page was loaded. */
  let subscriber = ''

  /** @param {App} app */
  const subscribe = async ({ tinode }) => {
    // The worker lies beside the page, so it is responsible for everything below the same path.
    await navigator.serviceWorker.register('service-worker.js')
    const { pushManager } = await navigator.serviceWorker.ready
    const user = tinode.getCurrentUserID()
    // Somebody else was here, and did not log out. Their notices must not come to this user.
    if (localStorage.getItem(item) !== user)
      await (await pushManager.getSubscription())?.unsubscribe()
    const options = { userVisibleOnly: true, applicationServerKey: pushKey }
    const subscription = await pushManager.subscribe(options).catch(async (error) => {
      // There is one with another key: the cluster was restored under another name or secret.
      if (error.name !== 'InvalidStateError') throw error
      await (await pushManager.getSubscription())?.unsubscribe()
      return pushManager.subscribe(options)
    })
    await send({ ...subscription.toJSON(), lang: navigator.language }, tinode.getAuthToken().token)
    localStorage.setItem(item, user)
    subscriber = user
  }

  /**
   * By XMLHttpRequest, which `connect.js` leads to a node that is there.
   * @param {object} subscription
   * @param {string} token
   * @returns {Promise<void>}
   */
  const send = (subscription, token) =>
    new Promise((resolve, reject) => {
      const request = new XMLHttpRequest()
      request.open('POST', '/v0/push/subscription')
      request.setRequestHeader('x-tinode-apikey', apiKey)
      request.setRequestHeader('x-tinode-auth', `Token ${token}`)
      request.onload = () =>
        request.status === 200 ? resolve() : reject(new Error(request.responseText))
      request.onerror = () => reject(new Error('the node does not answer'))
      request.send(JSON.stringify(subscription))
    })

  /** @param {App} app */
  const turnOn = async (app) => {
    stopWaiting()
    if ((await Notification.requestPermission()) !== 'granted')
      throw new Error(flotilla.say('This browser does not allow the page to show notifications.'))
    await subscribe(app)
    app.setState({ desktopAlerts: true })
  }

  // The push service then refuses what is sent to this browser, and the cluster forgets it.
  const unsubscribe = async () => {
    stopWaiting()
    subscriber = ''
    const registration = await navigator.serviceWorker.getRegistration()
    await (await registration?.pushManager.getSubscription())?.unsubscribe()
  }

  /** @param {unknown} error */
  const warn = (error) => console.warn('no notices while this page is closed:', error)

  Object.assign(window, {
    flotillaPush: {
      isPossible,

      /**
       * After each login, also after those of new connections. Browsers may only be asked for the permission when
       * somebody does something, so that waits for a click.
       * @param {App} app
       */
      loggedIn(app) {
        stopWaiting()
        if (!isPossible || localStorage.getItem(item) === 'off') return
        if (subscriber === app.tinode.getCurrentUserID()) return
        const begin = () => void turnOn(app).catch(warn)
        if (Notification.permission === 'granted') return begin()
        if (Notification.permission === 'denied') return
        document.addEventListener('click', begin, { once: true })
        stopWaiting = () => document.removeEventListener('click', begin)
      },

      /**
       * The account has forgotten all its subscriptions, also that of this browser.
       * @param {App} app
       */
      passwordChanged(app) {
        subscriber = ''
        this.loggedIn(app)
      },

      async loggedOut() {
        if (!isPossible) return
        localStorage.removeItem(item)
        await unsubscribe().catch(warn)
      },

      /**
       * The user has moved the switch of the web app.
       * @param {App} app
       * @param {boolean} isOn
       */
      switched(app, isOn) {
        const change = isOn ? turnOn(app) : unsubscribe()
        if (isOn) localStorage.removeItem(item)
        else localStorage.setItem(item, 'off')
        app.setState({ desktopAlerts: isOn })
        change.catch((error) => {
          app.setState({ desktopAlerts: !isOn })
          app.handleError(error.message, 'err')
        })
      },
    },
  })
})()
