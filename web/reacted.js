// @ts-check
// Who reacted to a message with what: how that changes, what people may choose, and how it is said. `reactions.js` asks
// the server and draws it.
;(() => {
  'use strict'
  /**
   * As the server says it (protocol.md 13.3). In channels `users` has at most the reader.
   * @typedef {{ val: string, count: number, users?: string[] }} Reacted
   */

  const { say, locale } = /** @type {any} */ (window).flotilla

  /** In the place of a reaction: it is taken back. */
  const nothing = '\u2421'
  /** Messages about which one question may be. */
  const atOnce = 1_000

  /**
   * After a user has reacted with something else, or with nothing: each has one reaction to a message.
   * @param {readonly Reacted[]} before @param {string} user @param {string} val @returns {Reacted[]}
   */
  const changed = (before, user, val) => {
    const others = before.map((it) => {
      if (!it.users?.includes(user)) return it
      return { ...it, count: it.count - 1, users: it.users.filter((other) => other !== user) }
    })
    const same = others.find((it) => it.val === val)
    const mine = { val, count: (same?.count ?? 0) + 1, users: [...(same?.users ?? []), user] }
    const now = others.map((it) => (it === same ? mine : it))
    if (same === undefined && val !== nothing) now.push(mine)
    return now.filter(({ count }) => count > 0)
  }

  /**
   * With what people may react in a chat: its admins may have chosen (`aux.react`).
   * @param {any} own @param {string[]} everywhere @returns {string[]}
   */
  const choices = (own, everywhere) => {
    const list = own?.vals ?? own
    return Array.isArray(list) ? list.filter((val) => val !== nothing) : everywhere
  }

  /** Questions about these messages, each a list of ranges. @param {number[]} seqs */
  const questions = (seqs) => {
    const sorted = seqs.toSorted((a, b) => a - b)
    /** @type {{ low: number, hi: number }[][]} */
    const all = []
    for (let i = 0; i < sorted.length; i += atOnce) {
      /** @type {{ low: number, hi: number }[]} */
      const ranges = []
      for (const seq of sorted.slice(i, i + atOnce)) {
        const last = ranges.at(-1)
        if (last?.hi === seq) last.hi++
        else ranges.push({ low: seq, hi: seq + 1 })
      }
      all.push(ranges)
    }
    return all
  }

  /**
   * Who reacted in one way, oneself last.
   * @param {Reacted} reacted @param {string} me @param {(user: string) => string} nameOf
   */
  const people = ({ count, users = [] }, me, nameOf) => {
    const names = users
      .filter((user) => user !== me)
      .map(nameOf)
      .map((name) => (typeof name === 'string' ? name : say('somebody'))) // people may set anything
    if (users.includes(me)) names.push(say('you'))
    const unknown = count - users.length // in channels
    if (unknown > 0)
      names.unshift(say('{count, plural, one {# person} other {# people}}', { count: unknown }))
    return new Intl.ListFormat(locale).format(names)
  }

  const reacted = { nothing, changed, choices, questions, people }
  Object.assign(/** @type {any} */ (window).flotilla, { reacted })
})()
