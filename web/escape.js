// @ts-check
// Escape closes what lies on top: a panel of ours, or a menu, dialog or view of the app. The app would close the chat behind it
// as well.
;(() => {
  'use strict'
  const { flotilla } = /** @type {any} */ (window)

  /** Our panels, and how each is closed. @type {Map<any, () => void>} */
  const panels = new Map()
  /** @param {Element} panel @param {() => void} close */
  const closesByEscape = (panel, close) => void panels.set(panel, close)

  /** Something of the app: whether it is there, and how it is closed. @typedef {[(state: any, chat: any) => unknown, () => void]} Part */
  /** What stands above all else, the topmost first. @type {Part[]} */
  const dialogs = [
    [({ contextMenuVisible }) => contextMenuVisible, () => flotilla.app.handleHideContextMenu()],
    [({ alertVisible }) => alertVisible, () => flotilla.app.setState({ alertVisible: false })],
    [
      ({ forwardDialogVisible }) => forwardDialogVisible,
      () => flotilla.app.handleHideForwardDialog(false),
    ],
  ]
  const previews = ['imagePreview', 'videoPreview', 'docPreview', 'imagePostview', 'videoPostview']
  /** What stands in a chat or beside it. @type {Part[]} */
  const views = [
    [(_, chat) => previews.some((it) => chat[it]), () => flotilla.chat.handleClosePreview()],
    [(_, chat) => chat.reply, () => flotilla.chat.handleCancelReply()],
    [({ infoPanel }) => infoPanel, () => flotilla.app.infoNavigator('')],
  ]

  /** @returns {(() => void) | undefined} */
  const topmost = () => {
    const state = flotilla.app?.state ?? {}
    const chat = (state.topicSelected && flotilla.chat?.state) || {}
    const shown = (/** @type {Part[]} */ parts) => parts.find(([isOpen]) => isOpen(state, chat))
    const open = [...panels].filter(([panel]) => panel.isConnected && panel.checkVisibility())
    // Only the search panel stays open while others, menus and dialogs lie above it.
    const above = open.find(([panel]) => panel.matches(':modal, :popover-open'))
    return (above ?? shown(dialogs) ?? open[0] ?? shown(views))?.[1]
  }

  // While somebody composes with an input method, Enter chooses letters and Escape drops them. The app sent half a message, or
  // closed the chat. Safari ends the composition before it tells of the key, which then has this code.
  const ofInputMethod = 229
  window.addEventListener(
    'keydown',
    (event) => (event.isComposing || event.keyCode === ofInputMethod) && event.stopPropagation(),
    true,
  )

  // Between the fields of the app, some of which take back what was typed, and its document, where it closes the chat.
  document.documentElement.addEventListener('keydown', (event) => {
    if (event.key !== 'Escape') return
    const close = topmost()
    const field = /** @type {Element} */ (event.target).closest('input, textarea')
    if (close === undefined && (field === null || field.id === 'send-message-input')) return
    event.stopPropagation()
    event.preventDefault() // the browser would close some by itself
    close?.()
  })

  // What was begun in one chat must not end in another, as after the browser's "Back".
  const chatIn = (/** @type {string} */ address) => new URL(address).hash.split(/[/?]/)[1]
  window.addEventListener('hashchange', ({ oldURL, newURL }) => {
    if (chatIn(oldURL) === chatIn(newURL)) return
    for (const [panel, close] of panels) if (panel.matches(':modal, :popover-open')) close()
    if (flotilla.app?.state.contextMenuVisible) flotilla.app.handleHideContextMenu()
  })
  Object.assign(flotilla, { chatIn, closesByEscape })
})()
