// @ts-check
// Messages that disappear: which are over, when the next one is, and how a time is said. `timers.js` takes them off the
// page. For how long a chat keeps its messages, and from which one on, the server says (protocol-extensions.md).
;(() => {
  'use strict'
  /**
   * `keep`: s. Messages from `keeping.from` on go; what was written before `keeping.since`, ms, counts as written then.
   * @typedef {{ keep?: number, keeping?: { from: number, since: number } }} Aux
   * @typedef {{ seq: number, ts?: string | Date, head?: { replace?: unknown } }} Message
   */

  const { say, locale } = /** @type {any} */ (window).flotilla

  /** What people can choose, s. 0: messages stay. */
  const choices = [0, 300, 3_600, 86_400, 604_800, 7_776_000]
  const units = /** @type {const} */ ([
    [86_400, 'day'],
    [3_600, 'hour'],
    [60, 'minute'],
    [1, 'second'],
  ])

  /** 604800 is `7 days`, or `7d`. @param {number} seconds @param {'long' | 'narrow'} [unitDisplay] */
  const said = (seconds, unitDisplay = 'long') => {
    const [length, unit] = units.find(([length]) => seconds % length === 0) ?? [1, 'second']
    return new Intl.NumberFormat(locale, { style: 'unit', unit, unitDisplay }).format(
      seconds / length,
    )
  }

  /** What the chat is told by whoever changes it. @param {number} seconds */
  const notice = (seconds) =>
    seconds === 0
      ? `⏱ ${say('I have switched off disappearing messages. New ones stay.')}`
      : `⏱ ${say('I have switched on disappearing messages. New ones go after {time}.', { time: said(seconds) })}`

  /** The number of the message that this one edits, or else its own. @param {Message} message */
  const original = ({ seq, head }) => {
    const replace = typeof head?.replace === 'string' ? head.replace : ''
    return Number(/^:(\d+)$/.exec(replace)?.[1] ?? seq)
  }

  /**
   * The numbers of the messages whose time is over. An edit of a message that stays is not among them.
   * @param {Aux} aux @param {Message[]} messages @param {number} now ms
   */
  const over = ({ keep, keeping }, messages, now) => {
    if (!keep || keeping === undefined) return []
    const isOver = (/** @type {Message} */ it) =>
      it.ts !== undefined &&
      original(it) >= keeping.from &&
      Math.max(new Date(it.ts).getTime(), keeping.since) + keep * 1_000 <= now
    return messages.filter(isOver).map(({ seq }) => seq)
  }

  Object.assign(/** @type {any} */ (window).flotilla, {
    expiry: { choices, said, notice, over },
  })
})()
