// @ts-check
// Messages that are sent later, which the web app does not know: a clock beside the field for messages shows when the written
// one, or a file, can be sent, and what waits already (docs/protocol-extensions.md). `delays.js` decides about times.
;(() => {
  'use strict'
  /**
   * @typedef {{ id: string, topic: string, time: string, head?: any, content: any, unsent?: string }} Waiting
   * @typedef {{ code: number, text: string, params?: any }} Ctrl
   */
  const { flotilla, React, tinode: sdk } = /** @type {any} */ (window)
  const { make, say, newProducer, serverNow } = flotilla
  const { offered, fieldText, timeIn, timeText } = flotilla.delays
  const { Drafty } = sdk
  const { createElement } = React

  /** Pause between two attempts, and how many there are. The server does the same request once. */
  const [answerMs, attempts] = [5_000, 3]

  /** Within this time a message is sent when its time has come, ms. */
  const sendingMs = 1_500
  /** Timers know no longer time, ms. */
  const longestMs = 2 ** 31

  /** What waits for an answer. @type {Map<string, (ctrl: Ctrl) => void>} */
  const asked = new Map()
  let count = 0
  const heard = new WeakSet()

  /** @param {any} tinode */
  const listen = (tinode) => {
    if (heard.has(tinode)) return
    heard.add(tinode)
    const { onCtrlMessage } = tinode
    tinode.onCtrlMessage = (/** @type {any} */ ctrl) => {
      onCtrlMessage?.(ctrl)
      asked.get(ctrl.id)?.(ctrl)
    }
  }

  /** Sends a request until it has an answer. @param {'pub' | 'get' | 'del'} verb @param {object} body @param {object} [extra] */
  const ask = async (verb, body, extra) => {
    const { tinode } = flotilla.app
    listen(tinode)
    const id = `later-${++count}`
    const text = JSON.stringify({ [verb]: { id, ...body }, extra })
    /** @type {Ctrl | undefined} */
    let ctrl
    for (let n = 0; n < attempts && ctrl === undefined; n++)
      ctrl = await new Promise((resolve) => {
        asked.set(id, resolve)
        setTimeout(resolve, answerMs)
        try {
          tinode._connection.sendText(text)
        } catch {
          // There is no connection at the moment: the next attempt may have one.
        }
      })
    asked.delete(id)
    if (ctrl === undefined) throw new Error(say('There is no connection. Try again in a moment.'))
    if (ctrl.code >= 300) throw Object.assign(new Error(flotilla.explain(ctrl)), { code: ctrl.code })
    return ctrl.params
  }

  /** As the app would send it now, with the message that it replies to. @param {any} view @param {any} what a text, or a file */
  const written = ({ state: { topic, reply } }, what) => {
    const isReply = reply?.content && !reply.editing
    const parsed = typeof what === 'string' ? Drafty.parse(what) : what
    const quoted = isReply ? Drafty.append(Drafty.sanitizeEntities(reply.content), parsed) : what
    const { content, head } = flotilla.app.tinode.createMessage(topic, quoted, false)
    return { content, head: isReply ? { ...head, reply: String(reply.seq) } : head }
  }

  /** The files of a message that were uploaded. The server keeps them for it. @param {any} content */
  const filesIn = (content) => {
    /** @type {string[]} */
    const files = []
    Drafty.entities(content, (/** @type {any} */ data) => void files.push(data?.ref, data?.preref))
    return files.filter((it) => it && !/^(\w+:|\/\/)/.test(it))
  }

  const panel = make('div', { id: 'later-panel', popover: 'auto', role: 'dialog', tabIndex: -1 })
  panel.setAttribute('aria-labelledby', 'later-title')
  const hint = make('p')
  const choices = make('div')
  const time = make('input', { type: 'datetime-local', required: true })
  const schedule = make('button', { type: 'submit' }, say('Schedule'))
  const form = make('form', {}, make('label', {}, say('Another time'), time), schedule)
  const problem = make('p', { role: 'alert' })
  const list = make('ul', { ariaLabel: say('Scheduled messages') })
  panel.append(
    make('h2', { id: 'later-title' }, say('Send later')),
    hint,
    choices,
    form,
    problem,
    list,
  )

  /** The field for messages, a part of the app, and the chat to which it belongs. @type {any} */
  let field
  let chat = ''
  /** The last attempt. The same message for the same time goes under the same id again. */
  let last = { what: '', producer: '' }

  /** Shows what goes wrong. @param {() => Promise<void>} work */
  const trying = async (work) => {
    problem.textContent = ''
    panel.ariaBusy = 'true'
    try {
      await work()
    } catch (error) {
      const { message } = /** @type {Error} */ (error)
      problem.textContent = message
      if (!isOpen()) flotilla.app.handleError(message, 'err') // a file may take its time
    }
    panel.ariaBusy = 'false'
  }

  /** @param {any} content */
  const fileNames = (content) => {
    /** @type {string[]} */
    const names = []
    Drafty.entities(content, (/** @type {any} */ data) => void names.push(data?.name))
    return names.filter(Boolean).join(', ')
  }

  /** @param {string} to a chat @param {{ content: any, head?: any }} message @param {number} at ms */
  const scheduleMessage = async (to, message, at) => {
    const what = JSON.stringify([to, message, at])
    if (last.what !== what) last = { what, producer: newProducer().producer }
    const files = filesIn(message.content)
    const attachments = files.length > 0 ? { attachments: files } : {}
    const extra = { time: new Date(at).toISOString(), producer: last.producer, ...attachments }
    await ask('pub', { topic: to, ...message }, extra)
    last = { what: '', producer: '' }
  }

  /** @param {number} at ms */
  const sendAt = (at) => {
    const file = shownFile()
    if (file) return sendFileAt(file, at)
    return trying(async () => {
      const [to, text] = [chat, field.state.message.trim()]
      await scheduleMessage(to, written(flotilla.chat, text), at)
      // Whoever has gone on writing meanwhile keeps that.
      flotilla.dropDraft(flotilla.app.tinode.cacheGetTopic(to), text)
      if (field.props.topicName === to && field.state.message.trim() === text) {
        field.setState({ message: '' })
        flotilla.chat.handleCancelReply()
      }
      showChoices('')
      await showWaiting()
    })
  }

  /** The file that somebody has chosen and not sent yet. */
  const shownFile = () => {
    const { imagePreview, videoPreview, docPreview } = flotilla.chat.state
    return imagePreview ?? videoPreview ?? docPreview
  }
  /** When files are sent, by what the app calls them. @type {WeakMap<object, number>} */
  const times = new WeakMap()
  /** Larger messages have their file beside them, bytes: all that wait in a chat have room for 512 KiB. */
  const largestWithFile = 65_536

  /** The app closes the file, and then sends it by `sendsFile`. @param {any} file @param {number} at ms */
  const sendFileAt = (file, at) => {
    for (const name of [file, file.blob, file.file]) if (name) times.set(name, at)
    hint.textContent = say('Sending')
    hint.hidden = false
    choices.hidden = form.hidden = true
    panel.ariaBusy = 'true'
    panel.focus()
    field.handleSend({ preventDefault: () => {} })
  }

  /** How the app sends a file: now, or at its time. @param {any} shown the open chat @param {(...args: any[]) => any} send */
  const sendsFile =
    (shown, send) =>
    (/** @type {any[]} */ ...args) => {
      const view = flotilla.atSend(shown)
      const at = args.map((it) => times.get(it)).find((it) => it !== undefined)
      if (at === undefined) return send.apply(view, args)
      const { tinode } = view.props
      const limits = {
        getServerParam: (/** @type {string} */ name, /** @type {number} */ usual) =>
          name === 'maxMessageSize' ? largestWithFile : tinode.getServerParam(name, usual),
        getLargeFileHelper: () => tinode.getLargeFileHelper(),
      }
      const to = view.state.topic
      const sendMessage = (/** @type {any} */ content, /** @type {any} */ upload) => {
        const message = written(view, content)
        return trying(async () => {
          try {
            await upload
            // If that took longer than until its time, it goes now.
            await scheduleMessage(to, message, Math.max(at, serverNow() + answerMs))
          } finally {
            showChoices(field.state.message)
          }
          await showWaiting()
        })
      }
      Object.assign(view, { props: { ...view.props, tinode: limits }, sendMessage })
      return send.apply(view, args)
    }

  /** @param {string} text what is written */
  const showChoices = (text) => {
    const isEmpty = text.trim() === '' && !shownFile()
    hint.textContent = isEmpty ? say('Write a message first, then choose when it is sent.') : ''
    hint.hidden = !isEmpty
    choices.hidden = form.hidden = isEmpty
    const buttons = offered(serverNow()).map((/** @type {{ name: string, at: number }} */ it) => {
      const one = make('button', { type: 'button' }, it.name, make('small', {}, timeText(it.at)))
      one.addEventListener('click', () => sendAt(it.at))
      return one
    })
    choices.replaceChildren(...buttons)
  }
  form.addEventListener('submit', (/** @type {Event} */ event) => {
    event.preventDefault()
    const at = timeIn(time.value, serverNow())
    if (typeof at === 'number') sendAt(at)
    else problem.textContent = at
  })

  /** @param {string} name */
  const titleOf = (name) => {
    const topic = flotilla.app.tinode.getTopic(name)
    return topic?.isSelfType?.() ? say('Saved messages') : (topic?.public?.fn ?? say('Unnamed'))
  }
  /** What is gone and cannot have been sent is deleted, perhaps by an attempt whose answer was lost. @param {Waiting} it */
  const remove = async ({ id, topic, time: at, unsent }) => {
    try {
      await ask('del', { topic, what: 'scheduled' }, { scheduled: id })
    } catch (/** @type {any} */ error) {
      const mayBeSent = !unsent && Date.parse(at) <= serverNow()
      if (error.code !== 404 || mayBeSent) throw error
    }
  }

  /** @param {Waiting} it */
  const rowOf = (it) => {
    const text = Drafty.toPlainText(it.content).trim() || fileNames(it.content) || '…'
    const when = it.unsent
      ? say('Not sent: {reason}', { reason: flotilla.explain({ text: it.unsent }) })
      : timeText(Date.parse(it.time))
    const where = it.topic === chat ? '' : ` · ${titleOf(it.topic)}`
    const gone = make('button', { type: 'button' }, say('Delete'))
    gone.setAttribute('aria-label', `${say('Delete')}: ${text}`)
    gone.addEventListener('click', () =>
      trying(async () => {
        await remove(it)
        await showWaiting()
        panel.focus()
      }),
    )
    const row = make('li', {}, make('bdi', {}, text), make('small', {}, `${when}${where}`), gone)
    // Only a text can go back into the field, and only into that of its own chat.
    if (it.topic !== chat || it.head?.reply || it.content?.ent) return row
    const change = make('button', { type: 'button' }, say('Edit'))
    change.setAttribute('aria-label', `${say('Edit')}: ${text}`)
    let isBack = false
    change.addEventListener('click', () =>
      trying(async () => {
        // The text comes first: an attempt that seems to fail may have deleted the message.
        const before = field.state.message.trim()
        const back = typeof it.content === 'string' ? it.content : Drafty.toMarkdown(it.content)
        if (!isBack) field.setState({ message: before === '' ? back : `${before}\n${back}` })
        isBack = true
        await remove(it)
        panel.hidePopover()
        field.messageEditArea?.focus()
      }),
    )
    gone.before(change)
    return row
  }

  /** The next look, for when the first of them has been sent. */
  let next = 0
  const showWaiting = async () => {
    clearTimeout(next)
    const { scheduled } = await ask('get', { topic: 'me', what: 'scheduled' })
    list.replaceChildren(...scheduled.map(rowOf))
    const first = scheduled.find((/** @type {Waiting} */ it) => !it.unsent)
    const inMs = first ? Math.max(Date.parse(first.time) - serverNow(), 0) + sendingMs : Infinity
    if (inMs < longestMs) next = setTimeout(() => isOpen() && trying(showWaiting), inMs)
  }
  const isOpen = () => panel.matches(':popover-open')

  /** @param {Element} button */
  const open = (button) => {
    chat = flotilla.chat.state.topic
    problem.textContent = ''
    list.replaceChildren()
    showChoices(field.state.message)
    const now = serverNow()
    time.min = fieldText(now)
    time.value = fieldText(offered(now)[0].at)
    document.getElementById('app-container')?.append(panel)
    panel.showPopover()
    const { left, top } = button.getBoundingClientRect()
    const { width } = panel.getBoundingClientRect()
    const most = document.documentElement.clientWidth - width - 8
    Object.assign(panel.style, {
      left: `${Math.max(Math.min(left, most), 8)}px`,
      bottom: `${document.documentElement.clientHeight - top + 8}px`,
      maxHeight: `${top - 16}px`,
    })
    ;(choices.hidden ? panel : choices.querySelector('button'))?.focus()
    trying(showWaiting)
  }
  flotilla.closesByEscape(panel, () => panel.hidePopover())

  /** Beside the field for messages, and for a text to a file. The app draws it. @param {any} of the field */
  const laterButton = (of) => {
    const { props, state } = flotilla.chat ?? {}
    if (of.state.audioRec || props?.forwardMessage || state?.reply?.editing) return null
    field = of
    const onClick = (/** @type {any} */ event) => {
      event.preventDefault()
      open(event.currentTarget)
    }
    const about = { title: say('Send later'), 'aria-label': say('Send later'), role: 'button' }
    const icon = { className: 'material-icons secondary', 'aria-hidden': true }
    return createElement(
      'a',
      { href: '#', ...about, onClick },
      createElement('i', icon, 'schedule'),
    )
  }
  Object.assign(flotilla, { laterButton, sendsFile })
})()
