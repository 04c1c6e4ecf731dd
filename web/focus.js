// @ts-check
// Where the focus goes when parts of the app come and go. With a part that had it, it was lost: a screen reader fell silent, and
// Tab began at the top of the page.
;(() => {
  'use strict'
  const { flotilla } = /** @type {any} */ (window)

  /** The panels of the app. If one has gone, the first that is there gets the focus. */
  const panels = ['#info-view', '#topic-view', '#sidepanel']
  /** What has got the focus last, in which panel, and from what. @type {{ element: Element, panel?: string, from: any } | null} */
  let last = null
  document.addEventListener('focusin', ({ target, relatedTarget: from }) => {
    const element = /** @type {Element} */ (target)
    last = { element, panel: panels.find((it) => element.closest(it)), from }
  })
  document.addEventListener('pointerdown', () => (last = null))

  /** Where somebody goes on in a panel. There is none while it is being loaded. @param {Element} panel @returns {any} */
  const startOf = (panel) =>
    (flotilla.startsTyping() && panel.querySelector('#send-message-input')) ||
    panel.querySelector('#image-preview #send-message-panel > a:last-of-type') ||
    panel.querySelector('#preview-caption-panel a, .panel-title')

  new MutationObserver(() => {
    if (!last?.panel || last.element.isConnected || document.activeElement !== document.body) return
    const panel = [last.panel, ...panels].map((it) => document.querySelector(it)).find(Boolean)
    if (panel) startOf(panel)?.focus()
  }).observe(document, { childList: true, subtree: true })

  /** By the app's own reference to an element, ours. @type {WeakMap<object, (element: any) => void>} */
  const references = new WeakMap()
  /**
   * A menu, a dialog or "Info" has the focus while it is there; then what had it before. React needs the same function each time.
   * @param {{ current?: any }} own
   */
  const focused = (own) => {
    const known = references.get(own)
    if (known !== undefined) return known
    /** @type {any} */
    let shown = null
    /** @type {any} */
    let before = null
    const refer = (/** @type {any} */ element) => {
      if (element === null) {
        if (shown?.contains(document.activeElement)) before?.focus()
      } else if (element.contains(document.activeElement)) {
        before = last?.from // a field has taken it by itself
      } else {
        before = document.activeElement
        element.querySelector('[role=menuitem], .panel-title, input, button')?.focus()
      }
      shown = element
      own.current = element
    }
    references.set(own, refer)
    return refer
  }
  Object.assign(flotilla, { focused })
})()
