// @ts-check
// Changes without an answer. Only messages have keys, so nothing else goes again by itself. The app says that a request has failed,
// and wipes that out as soon as it connects again: people took a deletion or a new password for done. So they get a dialog.
;(() => {
  'use strict'
  const { flotilla, tinode: sdk } = /** @type {any} */ (window)
  const { Tinode } = sdk
  const { connect } = Tinode.prototype
  const { say } = flotilla

  const always = () => true
  /** What people ask for, by the method of the SDK. @type {Record<string, (...args: any[]) => boolean>} */
  const changes = {
    account: always,
    delCredential: always,
    delCurrentUser: always,
    delMessages: always,
    delSubscription: always,
    delTopic: always,
    leave: (_topic, forGood) => forGood,
    login: (scheme) => scheme !== 'token',
    setMeta: (topic, what) => topic !== 'fnd' && !what?.react, // the page asks for reactions again
    subscribe: (topic) => Tinode.isNewGroupTopicName(topic),
  }

  for (const [name, isChange] of Object.entries(changes)) {
    const ask = Tinode.prototype[name]
    /** @param {any[]} args */
    Tinode.prototype[name] = async function (...args) {
      try {
        return await ask.apply(this, args)
      } catch (/** @type {any} */ error) {
        if (isChange(...args) && (error.code === 504 || !this.isConnected())) {
          const advice = say('Check whether your last step has worked. If not, try again.')
          flotilla.showAlert(say('No answer from the server'), advice, () => {})
        }
        throw error
      }
    }
  }

  /**
   * A form that found its node gone said nothing: that failure has no text. Now its request fails, which leads to the dialog.
   * A login waits for the next node. @param {any[]} args
   */
  Tinode.prototype.connect = async function (...args) {
    await Promise.allSettled([connect.apply(this, args)])
  }
})()
