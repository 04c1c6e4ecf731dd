// @ts-check
// Disappearing messages, which the web app does not know: a button in each chat that shows and sets their time, and their
// removal from this device when it is over. `expiry.js` decides which go.
;(() => {
  'use strict'
  const { flotilla, React, tinode: sdk } = /** @type {any} */ (window)
  const { choices, said, notice, over } = flotilla.expiry
  const { make, say, serverNow } = flotilla
  const { nothing } = flotilla.reacted
  const { createElement } = React

  /** How often it is looked for messages that are over, ms. */
  const everyMs = 1_000
  /** The newest messages that are asked for again. `places.js` fills the gap before them. */
  const page = 100

  /** By chat, the first message that has gone here, and by which rule. @type {WeakMap<object, { first: number, rule: string }>} */
  const removed = new WeakMap()

  /** An edit goes with its message. False: nothing has gone. @param {any} chat @param {object} aux */
  const removeOver = (chat, aux) => {
    const isSent = (/** @type {any} */ it) => sdk.Tinode.isServerAssignedSeq(it.seq) && !it._deleted
    const gone = new Set(over(aux, chat._messages.buffer.filter(isSent), serverNow()))
    if (gone.size === 0) return false
    if (!removed.has(chat)) removed.set(chat, { first: [...gone][0], rule: JSON.stringify(aux) })
    for (const seq of gone) {
      chat.messageVersions(seq, (/** @type {any} */ edit) => gone.add(edit.seq))
      chat._tinode._db.remMessages(chat.name, seq)
    }
    const stays = (/** @type {any} */ it) => !gone.has(it.seq)
    for (const list of [chat._messages, ...Object.values(chat._messageVersions)]) list.filter(stays)
    for (const seq of gone) delete chat._messageVersions[seq]
    return true
  }

  /** A closed chat does not hear that its time has changed. So messages may have gone that stay. @param {any} chat @param {object} aux */
  const bringBack = (chat, aux) => {
    const before = removed.get(chat)
    if (!before || before.rule === JSON.stringify(aux)) return
    if (!chat.isSubscribed() || !chat.acs.isReader()) return
    removed.delete(chat)
    const query = chat.startMetaQuery().withData(before.first, undefined, page).build()
    chat.getMeta(query).catch(() => removed.set(chat, before)) // the next sweep asks again
  }

  const sweep = () => {
    const { tinode } = flotilla.app ?? {}
    if (!tinode?.isAuthenticated()) return
    tinode.getMeTopic().contacts((/** @type {any} */ chat) => {
      const aux = { keep: chat.aux('keep'), keeping: chat.aux('keeping') }
      bringBack(chat, aux)
      if (aux.keep && removeOver(chat, aux)) flotilla.showRemoval(chat)
    })
  }
  setInterval(sweep, everyMs)

  const panel = make('div', { id: 'timer-panel', popover: 'auto', role: 'dialog', tabIndex: -1 })
  panel.setAttribute('aria-labelledby', 'timer-title')

  /** @param {any} chat */
  const mayChange = (chat) => {
    const mode = chat.getAccessMode()
    return chat.isP2PType() || chat.isSelfType() || mode?.isAdmin() || mode?.isOwner()
  }
  /** @param {any} chat @param {number} keep */
  const change = async (chat, keep) => {
    try {
      await chat.setMeta({ aux: { keep: keep || nothing } }) // the SDK sends no zero
      await chat.getMeta({ what: 'aux' }) // from which message on
      await flotilla.app.sendMessageToTopic(chat, notice(keep))
    } catch (error) {
      flotilla.app.handleError(/** @type {Error} */ (error).message, 'err')
    }
  }
  /** What the operator has removed from all chats, whatever people choose. @returns {string[]} */
  const limits = () => {
    const { tinode } = flotilla.app
    const [age, count] = ['msgKeepAge', 'msgKeepCount'].map((it) => tinode.getServerParam(it, 0))
    return [
      ...(age ? [say('In all chats, messages go after {time}.', { time: said(age) })] : []),
      ...(count ? [say('Each chat keeps its newest {count} messages.', { count })] : []),
    ]
  }
  /** @param {any} chat @param {Element} button */
  const open = (chat, button) => {
    const now = chat.aux('keep') || 0
    const all = choices.includes(now) ? choices : [...choices, now]
    const buttons = all.map((/** @type {number} */ keep) => {
      const one = make('button', { type: 'button' }, keep === 0 ? say('Off') : said(keep))
      one.ariaPressed = String(keep === now)
      one.disabled = !mayChange(chat)
      one.addEventListener('click', () => {
        panel.hidePopover()
        if (keep !== now) change(chat, keep)
      })
      return one
    })
    const hint = mayChange(chat)
      ? say('New messages go for everybody after this time.')
      : say('The admins of this group choose after which time new messages go.')
    panel.replaceChildren(
      make('h2', { id: 'timer-title' }, say('Disappearing messages')),
      ...[hint, ...limits()].map((text) => make('p', {}, text)),
      ...buttons,
    )
    document.getElementById('app-container')?.append(panel)
    panel.showPopover()
    const { right, bottom } = button.getBoundingClientRect()
    const { width } = panel.getBoundingClientRect()
    Object.assign(panel.style, { left: `${Math.max(right - width, 8)}px`, top: `${bottom + 8}px` })
    const chosen = buttons.find((/** @type {any} */ it) => it.ariaPressed === 'true')
    ;(chosen?.disabled === false ? chosen : panel).focus() // so that it hears keys
  }
  flotilla.closesByEscape(panel, () => panel.hidePopover())

  /** Beside the menu of a chat. The app draws it. @param {string} name */
  const timerButton = (name) => {
    const chat = flotilla.app?.tinode.getTopic(name)
    const keep = chat?.aux('keep') || 0
    if (!chat || (keep === 0 && !mayChange(chat))) return null
    const about = `${say('Disappearing messages')}: ${keep === 0 ? say('off') : said(keep)}`
    const onClick = (/** @type {any} */ event) => {
      event.preventDefault()
      open(chat, event.currentTarget)
    }
    return createElement(
      'a',
      { href: '#', role: 'button', className: 'timer', title: about, 'aria-label': about, onClick },
      createElement('i', { className: 'material-icons', 'aria-hidden': true }, 'timer'),
      keep === 0 ? null : createElement('small', {}, said(keep, 'narrow')),
    )
  }
  Object.assign(flotilla, { timerButton })
})()
