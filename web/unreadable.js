// @ts-check
// If the app fails to draw one thing, React takes the whole page away. `shapes.js` cannot know all that the app expects of a
// message. So a sentence stands for each that fails: in its chat, in the list of chats, where it is pinned and where it is quoted.
;(() => {
  'use strict'
  const { flotilla, React, tinode: sdk } = /** @type {any} */ (window)
  const sentence = flotilla.say('This message cannot be shown.')

  class Boundary extends React.Component {
    state = { children: undefined, hasFailed: false }
    static getDerivedStateFromError = () => ({ hasFailed: true })
    /** An edit, or the next message in this place, gets its own try. @param {any} props @param {any} state */
    static getDerivedStateFromProps = ({ children }, state) =>
      children === state.children ? null : { children, hasFailed: false }
    render() {
      return this.state.hasFailed ? sentence : this.props.children
    }
  }
  /** @param {any[]} children */
  const guarded = (...children) => React.createElement(Boundary, null, ...children)

  /** The app calls the SDK while it draws what lies around the boundary. @param {() => any} make @param {any} instead */
  const tried = (make, instead = sentence) => {
    try {
      return make()
    } catch (error) {
      console.error(error)
      return instead
    }
  }
  const { format, preview, getDownloadUrl } = sdk.Drafty
  sdk.Drafty.format = (/** @type {any[]} */ ...args) => guarded(tried(() => format(...args)))
  sdk.Drafty.preview = (/** @type {any[]} */ ...args) => tried(() => preview(...args))
  // Without an address the app says that the attachment is unavailable.
  sdk.Drafty.getDownloadUrl = (/** @type {any} */ file) => tried(() => getDownloadUrl(file), null)
  Object.assign(flotilla, { guarded })
})()
