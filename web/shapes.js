// @ts-check
// People may describe themselves and their chats with any JSON. The app and our scripts take a name for a text and pins for a
// list, and the app draws nothing any more once it has failed. So what has another shape is left out before the SDK sees it.
;(() => {
  'use strict'
  /** @param {any} of @param {string[]} names */
  const keepTexts = (of, names) => {
    for (const name of names)
      if (of?.[name] !== undefined && typeof of[name] !== 'string') delete of[name]
  }

  /** Changes what has come from the server, and returns it. @param {any} message */
  const inShape = (message) => {
    const { desc, sub, aux } = message?.meta ?? {}
    for (const it of [desc, ...(sub ?? [])]) {
      keepTexts(it?.public, ['fn', 'note'])
      keepTexts(it?.public?.photo, ['type', 'data', 'ref'])
    }
    if (aux?.pins !== undefined)
      aux.pins = Array.isArray(aux.pins) ? aux.pins.filter(Number.isInteger) : []
    return message
  }
  Object.assign(/** @type {any} */ (window).flotilla, { inShape })
})()
