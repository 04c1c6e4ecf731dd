// @ts-check
// What others write in the open chat, for people who hear the page: a screen reader says what is added here.
;(() => {
  'use strict'
  const { flotilla } = /** @type {any} */ (window)
  const { readable } = flotilla.found

  /** So many stay, for those who read them again. */
  const most = 10
  const log = flotilla.make('div', {
    id: 'spoken',
    role: 'log',
    ariaLabel: flotilla.say('New messages'),
  })
  document.body.append(log)

  /** The page gets a message, and has not shown it yet. @param {any} tinode @param {any} message */
  const speak = (tinode, { topic, from, seq, head, content }) => {
    const chat = tinode.getTopic(topic)
    // Earlier ones come when somebody opens a chat or scrolls back.
    const isNew = chat !== undefined && seq > chat.seq && !head?.replace && !tinode.isMe(from)
    if (!isNew || flotilla.openChat() !== topic) return
    const name = chat.userDesc(from)?.public?.fn ?? ''
    const line = flotilla.make('p', {}, `${name}: ${readable(content)}`)
    Object.assign(line.dataset, { topic, seq })
    log.append(line)
    while (log.children.length > most) log.firstChild.remove()
  }

  /** Removes what a chat no longer has. @param {any} chat */
  const unspeak = (chat) => {
    for (const line of [...log.children]) {
      if (line.dataset.topic !== chat.name) continue
      const message = chat.findMessage(Number(line.dataset.seq))
      if (!message || message._deleted) line.remove()
    }
  }
  Object.assign(flotilla, { speak, unspeak })
})()
