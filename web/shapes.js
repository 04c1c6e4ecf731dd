// @ts-check
// People may write any JSON in messages, and about themselves and their chats. The app and our scripts take a name for a text
// and pins for a list, and the app draws nothing any more once it has failed. So what has another shape is left out before the
// SDK sees it.
;(() => {
  'use strict'
  /** @param {(value: any) => boolean} fits @returns {(of: any, names: string[]) => void} */
  const keeps = (fits) => (of, names) => {
    for (const name of names) if (of?.[name] !== undefined && !fits(of[name])) delete of[name]
  }
  /** @param {any} value */
  const isObject = (value) => typeof value === 'object' && value !== null && !Array.isArray(value)
  const keepTexts = keeps((value) => typeof value === 'string')
  const keepNumbers = keeps(Number.isFinite)
  const keepLists = keeps(Array.isArray)
  const keepObjects = keeps(isObject)

  /** A field must not have the name of something that all objects inherit, however deep it lies. @param {any} value */
  const dropInherited = (value) => {
    if (typeof value !== 'object' || value === null) return
    for (const name of Object.keys(value))
      if (name in Object.prototype) delete value[name]
      else dropInherited(value[name])
  }

  /** Formats name an entity by its place in the list, so an empty one stands for what is none. @param {any} entity */
  const entityInShape = (entity) => {
    if (!isObject(entity)) return {}
    keepTexts(entity, ['tp'])
    keepObjects(entity, ['data'])
    const { tp, data } = entity
    keepTexts(data, ['mime', 'name', 'ref', 'url', 'premime', 'preref', 'preview'])
    keepTexts(data, ['act', 'state', 'fn'])
    keepNumbers(data, ['width', 'height', 'size', 'duration'])
    // Buttons and the answers to forms may have any value.
    if (tp !== 'BN' && tp !== 'EX') keepTexts(data, ['val'])
    return entity
  }

  /** A message with more formats, or with more inside each other, is shown as plain text. Each line break is one. */
  const [mostFormats, deepestFormats] = [4_096, 16]

  /** The page would stand still while it draws them. @param {{ at: number, len: number }[]} formats */
  const areTooMany = (formats) => {
    if (formats.length > mostFormats) return true
    const spans = formats.map(({ at, len }) => ({ from: at | 0, to: (at | 0) + (len | 0) }))
    /** @type {number[]} */
    let ends = []
    return spans
      .sort((a, b) => a.from - b.from)
      .some(({ from, to }) => {
        ends = [...ends, to].filter((end) => end > from)
        return ends.length > deepestFormats
      })
  }

  /** @param {any} content */
  const shapeDrafty = (content) => {
    keepTexts(content, ['txt'])
    keepLists(content, ['fmt', 'ent'])
    content.ent &&= content.ent.map(entityInShape)
    content.fmt &&= content.fmt.filter(isObject).filter((/** @type {any} */ format) => {
      keepTexts(format, ['tp'])
      keepNumbers(format, ['at', 'len', 'key'])
      const needsEntity = !format.tp || format.at < 0
      return !needsEntity || content.ent?.[format.key ?? 0] !== undefined
    })
    if (content.fmt && areTooMany(content.fmt)) content.fmt = content.ent = undefined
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
    keepObjects(message?.data, ['head'])
    const { head, content } = message?.data ?? {}
    if (!Number.isInteger(head?.reply)) keepTexts(head, ['reply'])
    keepTexts(head, ['mime', 'replace', 'forwarded', 'webrtc'])
    keepNumbers(head, ['webrtc-duration'])
    if (isObject(content)) shapeDrafty(content)
    return message
  }
  Object.assign(/** @type {any} */ (window).flotilla, { inShape })
})()
