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

  /** A field must not have the name of something that all objects inherit, however deep it lies. @param {any} value */
  const dropInherited = (value) => {
    if (typeof value !== 'object' || value === null) return
    for (const name of Object.keys(value))
      if (name in Object.prototype) delete value[name]
      else dropInherited(value[name])
  }

  /** Changes what has come from the server or was stored on the device, and returns it. @param {any} message */
  const inShape = (message) => {
    dropInherited(message)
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
