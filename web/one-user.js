// @ts-check
// A browser serves one user at a time. All its tabs share one login token and one store of chats, and the app notes nowhere
// whose they are: the next user read the chats of the last one, and a tab that had missed a logout wrote its token back.
;(() => {
  'use strict'
  const { flotilla, flotillaPush, tinode: sdk } = /** @type {any} */ (window)
  const { loginToken, updateAccountBasic } = sdk.Tinode.prototype

  /** In the storage of the page: whose chats the browser keeps, and the app's login token. */
  const [userItem, tokenItem] = ['kept-for', 'auth-token']
  /** There as well, until somebody logs in: why the server has logged the last user out. */
  const whyItem = 'logged-out'
  /** How long a logout waits for the browser to forget chats and notices, ms. Else the next login sees to both. */
  const forgetMs = 2_000

  const keptFor = () => localStorage.getItem(userItem)
  const keptToken = () => JSON.parse(localStorage.getItem(tokenItem) ?? 'null')?.token

  /** Whose chats this page has. Null: nobody knows. */
  let user = keptFor()
  /** @param {string} id */
  const keepFor = (id) => localStorage.setItem(userItem, (user = id))
  /** In another tab this page's user has logged out, or somebody else has logged in. */
  const isOutdated = () => user !== null && user !== keptFor()

  // An upload is no reason to stay then. Chromium calls these listeners in the order of their scripts, also those that capture.
  let isLeaving = false
  window.addEventListener('beforeunload', (event) => isLeaving && event.stopImmediatePropagation())

  /**
   * Only a new page has nothing of its last user. It changes nothing that other tabs have stored.
   * @param {Promise<unknown>} [work] @param {boolean} [keepsLink] to a chat, which waits for a login
   */
  const startAgain = async (work, keepsLink = false) => {
    flotilla.app?.tinode.disconnect()
    document.body.replaceChildren()
    await work
    isLeaving = true
    if (!keepsLink) flotilla.dropLink?.() // `memberships.js` may not have come yet
    history.replaceState(null, '', location.pathname + location.search)
    location.reload()
  }

  // A busy Chromium tells a page of the logout that has loaded it. To start again would drop what somebody types, or their login.
  const hasToken = () => localStorage.getItem(tokenItem) !== null
  const hadToken = hasToken()
  const hasLostToken = () => (hadToken || flotilla.app) && !hasToken()
  window.addEventListener('storage', ({ key }) => {
    if (isOutdated() || (key === tokenItem && hasLostToken())) void startAgain()
  })
  // At "Back" the browser may show a page as it was left. Meanwhile people may have logged in and out.
  window.addEventListener('pageshow', ({ persisted }) => {
    if (persisted && (!flotilla.app || isOutdated())) void startAgain(undefined, !flotilla.app)
  })

  // Pages up to 0.3.7 named no user. What they have left, also messages that wait, belongs to the token that they have left.
  /** @param {string} token @param {any[]} rest */
  sdk.Tinode.prototype.loginToken = async function (token, ...rest) {
    const answer = await loginToken.call(this, token, ...rest)
    if (keptFor() === null && token === keptToken()) keepFor(this.getCurrentUserID())
    return answer
  }

  /** A new password has got no answer since the last login. If it was stored, it has voided the token. */
  let isPasswordInDoubt = false
  /** @param {any[]} args */
  sdk.Tinode.prototype.updateAccountBasic = function (...args) {
    return updateAccountBasic.apply(this, args).catch((/** @type {{ code: number }} */ error) => {
      isPasswordInDoubt ||= error.code >= 500
      throw error
    })
  }

  /** Removes the chats of others from the page, and from the device. @param {any} app @param {string} id */
  const makeRoom = async (app, id) => {
    const { tinode, state } = app
    // A chat to which a link has led is opened again after the login.
    const requestedTopic = state.requestedTopic || state.topicSelected
    const empty = { chatList: [], searchableContacts: [], topicSelected: null, requestedTopic }
    await new Promise((drawn) => app.setState(empty, drawn))
    tinode._cache = {}
    if (keptFor() === id) return
    tinode._db.disabled = true
    // Other tabs lose the store with that. If one delays it, the browser still does it before it opens the store again.
    await tinode._db.deleteDatabase().catch((/** @type {Error} */ error) => {
      if (error.message !== 'blocked') throw error
    })
    if (state.persist) await tinode.initStorage()
  }

  /** After each login. `enter`: the app keeps the token, and asks for the chats. @param {any} app @param {() => void} enter */
  const loggedIn = async (app, enter) => {
    if (isOutdated()) return startAgain()
    localStorage.removeItem(whyItem)
    isPasswordInDoubt = false
    const id = app.tinode.getCurrentUserID()
    if (id === user || id === app.state.myUserId) return enter()
    // A store that the browser refuses to delete stays closed, and the next login tries again.
    const isEmpty = await makeRoom(app, id).then(
      () => true,
      (error) => void console.warn('chats are not kept on this device:', error),
    )
    enter() // first: tabs that start again take the new token
    app.handleHashRoute()
    if (isEmpty) keepFor(id)
  }

  /** The app has removed the token. @param {Promise<unknown>} cleared when the chats have gone from the device */
  const loggedOut = (cleared) => {
    localStorage.removeItem(userItem)
    const forgotten = Promise.allSettled([cleared, flotillaPush.loggedOut()])
    const late = new Promise((resolve) => setTimeout(resolve, forgetMs))
    // Who has come by a link, with a token that the server refuses, still gets there.
    return startAgain(Promise.race([forgotten, late]), !flotilla.app && flotilla.hasJustCome)
  }

  /** @param {any} tinode */
  const hasUnsent = (tinode) => {
    const isUnsent = (/** @type {any} */ it) =>
      !it._deleted && !sdk.Tinode.isServerAssignedSeq(it.seq)
    let isFound = false
    tinode.mapTopics((/** @type {any} */ chat) => {
      isFound ||= chat._messages.buffer.some(isUnsent)
    })
    return isFound
  }

  /** The device may be in other hands, so all chats go, with what waits in them. @param {any} app @param {string} token @param {string} reason */
  const tokenRefused = (app, token, reason) => {
    // Another tab may have a better token, as after a new password.
    if ((keptToken() ?? token) !== token) return startAgain()
    const why = isPasswordInDoubt
      ? flotilla.say('Sign in with your new password.')
      : flotilla.say('You were logged out: {reason}.', { reason })
    const lost = flotilla.say('Messages that were not sent yet have been dropped.')
    localStorage.setItem(whyItem, hasUnsent(app.tinode) ? `${why} ${lost}` : why)
    return app.handleLogout()
  }
  const whyLoggedOut = () => localStorage.getItem(whyItem)

  Object.assign(flotilla, { keptFor, loggedIn, loggedOut, tokenRefused, whyLoggedOut })
})()
