// @ts-check
// What a search shows: which messages, in which order, which part of their text, and where to go on. `search.js` asks
// the server and draws it.
;(() => {
  'use strict'
  /**
   * @typedef {{ topic: string, from?: string, seq: number, ts: string, head?: { replace?: string }, content: any }} Message
   * @typedef {{ topic: string, seq: number, from?: string, ts: string, text: string, version: number }} Row
   * @typedef {{ limit: number, before?: number }} Page
   */

  /** Characters of a message that are shown, and how many of them stand before the first word that was found. */
  const shown = 200
  const lead = 40
  /** How many messages are asked for at a time. In all chats there is no next page, only more of each. */
  const ofOneChat = 30
  const firstOfEach = 3
  const moreOfEach = [20, 100]

  /** What people read of a message: as the server does (`chat/find-text.ts`). @param {any} content */
  const readable = (content) => {
    if (typeof content === 'string') return content
    const entities = Array.isArray(content?.ent) ? content.ent : [] // others may write anything
    const names = entities.map((/** @type {any} */ it) => it?.data?.name)
    return [content?.txt, ...names].filter((part) => typeof part === 'string').join('\n')
  }

  /**
   * All rows with those of another page, newest first. An edit is a message of its own, and stands for the one that it
   * replaced if both have the same author; of several the last one counts.
   * @param {Row[]} rows @param {Message[]} messages @returns {Row[]}
   */
  const merged = (rows, messages) => {
    const byPlace = new Map(rows.map((row) => [`${row.topic} ${row.seq} ${row.from}`, row]))
    for (const { topic, from, seq: version, ts, head, content } of messages) {
      const edited = typeof head?.replace === 'string' ? Number(head.replace.slice(1)) : 0
      if (edited >= version) continue // servers up to 0.4.4 took such edits, and the chat does not show them
      const seq = edited || version
      const place = `${topic} ${seq} ${from}`
      if ((byPlace.get(place)?.version ?? 0) < version)
        byPlace.set(place, { topic, seq, from, ts, text: readable(content), version })
    }
    return [...byPlace.values()].sort(
      (a, b) => Date.parse(b.ts) - Date.parse(a.ts) || b.seq - a.seq,
    )
  }

  const accents = /[\u0300-\u036f\u0591-\u05bd\u05bf\u05c1\u05c2\u05c4\u05c5\u05c7\u064b-\u065f\u0670]/g
  const shaping = /[\u00ad\u0640\u200b-\u200f\u2060]|\ufe0e|\ufe0f/g
  /** @type {Record<string, string>} */
  const plainLetters = {
    ß: 'ss', ς: 'σ', ı: 'i', ł: 'l', ø: 'o', đ: 'd', ð: 'd', ħ: 'h', æ: 'ae', œ: 'oe',
    '‘': "'", '’': "'", ʼ: "'", '“': '"', '”': '"', '„': '"', '\u06cc': '\u064a', '\u06a9': '\u0643',
  }
  /** Case and accents do not matter: as the server has it (`chat/find-text.ts`). @param {string} text */
  const folded = (text) =>
    text
      .normalize('NFKD')
      .replaceAll(accents, '')
      .replaceAll(shaping, '')
      .toLowerCase()
      .replaceAll(/./gu, (letter) => plainLetters[letter] ?? letter)

  /**
   * The part of a text around the first word that was searched for, in pieces: `[text, is it such a word]`.
   * @param {string} text @param {string} search @returns {[string, boolean][]}
   */
  const marked = (text, search) => {
    // Each with its accents. More on one letter than any language has would take long to fold.
    const letters = text.match(/.\p{M}{0,30}/gsu) ?? []
    const foldedOnce = new Map([...new Set(letters)].map((letter) => [letter, folded(letter)]))
    const plain = letters.map((letter) => foldedOnce.get(letter) ?? '')
    const all = plain.join('')
    // To which letter each one of `all` belongs: folding makes two of some, and none of an accent.
    const origin = new Uint32Array(all.length)
    let filled = 0
    for (const [at, { length }] of plain.entries()) origin.fill(at, filled, (filled += length))
    const hits = letters.map(() => false)
    for (const word of new Set(folded(search).split(/\s+/u).filter(Boolean)))
      for (let at = all.indexOf(word); at >= 0; at = all.indexOf(word, at + word.length))
        hits.fill(true, origin[at], (origin[at + word.length - 1] ?? 0) + 1)
    const start = Math.max(0, hits.indexOf(true) - lead)
    const end = Math.min(start + shown, letters.length)
    /** @type {[string, boolean][]} */
    const pieces = start > 0 ? [['…', false]] : []
    for (let i = start; i < end; i++) {
      const last = pieces.at(-1)
      const isHit = hits[i] === true
      if (last?.[1] === isHit) last[0] += letters[i]
      else pieces.push([letters[i] ?? '', isHit])
    }
    if (end < letters.length) pieces.push(['…', false])
    return pieces
  }

  /**
   * What to ask for next. Null: there is no more, or the server gives no more.
   * @param {boolean} isAll in all chats @param {Page} [asked] @param {any} [answer] what the server said about it
   * @returns {Page | null}
   */
  const nextPage = (isAll, asked, answer) => {
    if (asked === undefined) return { limit: isAll ? firstOfEach : ofOneChat }
    if (!isAll) return answer.before ? { limit: ofOneChat, before: answer.before } : null
    // If no chat has given all that it might, more of each would bring nothing new.
    const isFull = Object.values(answer.found ?? {}).some((it) => it.length >= asked.limit)
    const limit = moreOfEach.find((it) => it > asked.limit)
    return answer.more && isFull && limit !== undefined ? { limit } : null
  }

  Object.assign(/** @type {any} */ (window).flotilla, { found: { merged, marked, nextPage, readable } })
})()
