// @ts-check
// One press sends a form once. The app sent it at each click of a double click, and as long as somebody held Enter down: each time
// it asked for another code, or another account.
;(() => {
  'use strict'

  /** @param {string} type @param {(event: any) => boolean} isRepeat */
  const ignore = (type, isRepeat) => {
    const drop = (/** @type {Event} */ event) => {
      if (!isRepeat(event)) return
      event.preventDefault()
      event.stopPropagation()
    }
    window.addEventListener(type, drop, true)
  }

  ignore('keydown', ({ key, repeat, target }) => key === 'Enter' && repeat && !target.closest('textarea'))
  ignore('click', ({ detail, target }) => detail > 1 && target.closest('.dialog-buttons button'))
})()
