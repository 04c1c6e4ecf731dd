// @ts-check
// The form for a new group. The app closes it and names the group in its address before it asks the server. So it made the group
// again at "Back", after a reload, and if the answer was lost. And if the server refused, all that was filled in had gone.
;(() => {
  'use strict'
  const { flotilla, tinode: sdk } = /** @type {any} */ (window)
  const { Tinode } = sdk
  const { subscribe } = Tinode.prototype

  /** What the app has made of forms, and has sent. @type {WeakSet<object>} */
  const sent = new WeakSet()

  /** The form begins with `groupForm`: the app leaves its fields there at "Create". @param {string} name @param {object} [get] @param {object} [set] */
  Tinode.prototype.subscribe = async function (name, get, set) {
    if (!Tinode.isNewGroupTopicName(name)) return subscribe.call(this, name, get, set)
    if (!set || sent.has(set)) {
      location.replace('#/')
      throw new Error('nobody has asked for another group')
    }
    sent.add(set)
    try {
      const answer = await subscribe.call(this, name, get, set)
      flotilla.groupForm = undefined
      return answer
    } catch (/** @type {any} */ error) {
      // Without an answer the group may be there, and `unanswered.js` says so.
      const isRefused = error.code !== 504 && this.isConnected()
      if (isRefused && flotilla.openChat() === name) location.replace('#newtpk?tab=grp')
      if (isRefused) flotilla.app.handleError(error.message, 'err')
      throw error
    }
  }
})()
