// @ts-check
// Reactions below messages, which the web app does not know. `app-changes.mjs` puts them into the app. The app's SDK keeps
// messages on this device without their reactions, so this script asks for those; who reacts meanwhile, the server tells.
;(() => {
  'use strict'
  /**
   * @typedef {{ val: string, count: number, users?: string[] }} Reacted
   * @typedef {{ topic: string, seq: number, tinode: any }} Place
   */
  /**
   * `asked`: by message, the question whose answer counts. `changed`: messages to which somebody has reacted since the chat was attached.
   * `last`: the number of the latest reaction of which the page has heard.
   * @typedef {{ seqs: Map<number, readonly Reacted[]>, isFresh: Set<number>, asked: Map<number, object>, changed: Set<number>,
   *   last: number }} Chat
   */
  const { flotilla, React, tinode: sdk } = /** @type {any} */ (window)
  const { nothing, changed, choices, questions, people } = flotilla.reacted
  const { votes } = flotilla.counted
  const { make, say } = flotilla
  const { Tinode } = sdk
  const { createElement } = React

  /** Messages that come together are asked about together, ms. */
  const pauseMs = 50
  /** In channels all readers ask again when somebody has reacted, each at another time up to this one, ms. */
  const spreadMs = 5_000
  /** Pause before a question that was refused for the moment is asked again, ms. */
  const againMs = 3_000

  /** What is known of each chat. @type {Map<string, Chat>} */
  const chats = new Map()
  /** Those that are drawn. @type {Set<{ props: Place, forceUpdate: () => void }>} */
  const drawn = new Set()

  /** @param {string} name @returns {Chat} */
  const chatOf = (name) => {
    if (!chats.has(name))
      chats.set(name, { seqs: new Map(), isFresh: new Set(), asked: new Map(), changed: new Set(), last: 0 })
    return /** @type {Chat} */ (chats.get(name))
  }
  /** @param {string} topic @param {number} [seq] */
  const redraw = (topic, seq) => {
    for (const it of drawn)
      if (it.props.topic === topic && (seq ?? it.props.seq) === it.props.seq) it.forceUpdate()
  }
  /** @param {string} topic @param {number} seq @param {readonly Reacted[]} now */
  const learn = (topic, seq, now) => {
    const { seqs, isFresh, asked } = chatOf(topic)
    const isNew = (seqs.get(seq)?.length ?? 0) + now.length > 0
    seqs.set(seq, now)
    isFresh.add(seq)
    asked.delete(seq)
    if (isNew) redraw(topic, seq)
  }

  /** Asks about the messages that are drawn, and of which this page does not know. @param {any} tinode @param {string} topic */
  const ask = async (tinode, topic) => {
    if (!tinode.getTopic(topic)?.isSubscribed()) return // then it is asked when it is
    const { isFresh, asked } = chatOf(topic)
    const isOpen = (/** @type {number} */ seq) => !isFresh.has(seq) && !asked.has(seq)
    const seqs = [...drawn].filter((it) => it.props.topic === topic).map((it) => it.props.seq)
    for (const ranges of questions(seqs.filter(isOpen))) {
      const these = seqs.filter((seq) => ranges.some(({ low, hi }) => seq >= low && seq < hi))
      for (const seq of these) asked.set(seq, ranges)
      try {
        const { react = [] } = await tinode.getMeta(topic, { what: 'react', react: { ranges } })
        const found = new Map(react.map((/** @type {any} */ it) => [it.seq, it.reacts]))
        // Of the others somebody has told meanwhile.
        for (const seq of these) if (asked.get(seq) === ranges) learn(topic, seq, found.get(seq) ?? [])
      } catch (/** @type {any} */ { code }) {
        for (const seq of these) if (asked.get(seq) === ranges) asked.delete(seq)
        if ([429, 503, 504].includes(code)) setTimeout(askSoon, againMs, tinode, topic)
      }
    }
  }
  /** @type {Map<string, number>} */
  const timers = new Map()
  /** @param {any} tinode @param {string} topic */
  const askSoon = (tinode, topic) => {
    if (timers.has(topic)) return
    const go = () => {
      timers.delete(topic)
      ask(tinode, topic)
    }
    timers.set(topic, setTimeout(go, pauseMs))
  }

  /** @param {any} tinode @param {string} topic */
  const askInTurn = (tinode, topic) => {
    const isChannel = tinode.getTopic(topic)?.isChannelType()
    setTimeout(askSoon, isChannel ? Math.random() * spreadMs : 0, tinode, topic)
  }

  /** Nobody has told what happened meanwhile. @param {Chat} chat */
  const doubt = ({ isFresh, asked }) => {
    isFresh.clear()
    asked.clear()
  }

  /** @param {any} tinode @param {string} topic */
  const askAnew = (tinode, topic) => {
    doubt(chatOf(topic))
    askInTurn(tinode, topic)
  }

  /** Reactions are numbered. So the next one shows that news were lost between nodes, or have overtaken each other. @param {any} tinode @param {string} topic @param {number} number */
  const count = (tinode, topic, number) => {
    const chat = chatOf(topic)
    if (number !== chat.last + 1) askAnew(tinode, topic)
    chat.last = Math.max(chat.last, number)
  }

  /** A message brings its reactions. They may be older than news that have overtaken it. @param {any} data */
  const got = ({ topic, seq, react = [] }) => {
    if (!chatOf(topic).changed.has(seq)) learn(topic, seq, react)
  }

  /** Somebody has reacted. @param {any} tinode @param {any} pres */
  const heard = (tinode, { topic, seq, val, act, id2 }) => {
    const { seqs, isFresh, asked } = chatOf(topic)
    chatOf(topic).changed.add(seq)
    count(tinode, topic, id2)
    if (act !== undefined && isFresh.has(seq)) {
      learn(topic, seq, changed(seqs.get(seq) ?? [], act, val))
      return
    }
    // In channels nobody learns who it was. Elsewhere it was this user, on another device.
    const isAsked = asked.delete(seq)
    if (!isFresh.delete(seq) && !isAsked) return // it is asked about soon
    askInTurn(tinode, topic)
  }

  const { subscribe } = Tinode.prototype
  /** @param {string} topic @param {any[]} rest */
  Tinode.prototype.subscribe = function (topic, ...rest) {
    doubt(Object.assign(chatOf(topic), { changed: new Set(), last: 0 }))
    this.onMessage = (/** @type {any} */ { data, meta, pres }) => {
      if (meta?.desc?.mrrid) chatOf(meta.topic).last ||= meta.desc.mrrid
      if (data) flotilla.speak(this, data)
      if (data) got(data)
      else if (pres?.what === 'react' && pres.topic !== 'me') heard(this, pres)
    }
    const subscribed = subscribe.call(this, topic, ...rest)
    subscribed.then(
      () => {
        redraw(topic)
        askSoon(this, topic)
      },
      () => {},
    )
    return subscribed
  }

  /** @param {Place} place @returns {readonly Reacted[]} */
  const reactedTo = ({ topic, seq }) => chats.get(topic)?.seqs.get(seq) ?? []
  /** @param {Place} place @returns {string | undefined} */
  const ownOf = (place) => {
    const me = place.tinode.getCurrentUserID()
    return reactedTo(place).find(({ users }) => users?.includes(me))?.val
  }
  /** With what people may react here. @param {Place} place @returns {string[]} */
  const choicesIn = ({ topic, tinode }) => {
    const chat = tinode.getTopic(topic)
    if (!chat?.getAccessMode()?.isReader()) return []
    return choices(chat.aux('react'), tinode.getServerParam('reactions', []))
  }

  /** The user's latest reaction. The next one waits for it: while a topic moves, it could overtake. @type {Promise<unknown>} */
  let sent = Promise.resolve()

  /** The same once more takes it back. @param {Place} place @param {string} val */
  const react = (place, val) => {
    const { topic, seq, tinode } = place
    const chat = chatOf(topic)
    const now = ownOf(place) === val ? nothing : val
    learn(topic, seq, changed(reactedTo(place), tinode.getCurrentUserID(), now))
    chat.changed.add(seq)
    sent = sent
      .then(() => tinode.setMeta(topic, { react: { seq, val: now } }))
      .then(({ params }) => count(tinode, topic, params.mrrid))
      .catch(({ message }) => flotilla.app.handleError(message, 'err'))
      .finally(() => {
        // The page may not have known what others have done, or an older answer may have come meanwhile.
        chat.isFresh.delete(seq)
        chat.asked.delete(seq)
        askSoon(tinode, topic)
      })
    return sent
  }

  /** @param {Place} place */
  const nameIn =
    ({ topic, tinode }) =>
    (/** @type {string} */ user) =>
      tinode.getTopic(topic)?.userDesc(user)?.public?.fn ?? say('somebody')

  // One for all messages: what to react with, and who has reacted.
  const panel = make('div', { id: 'reaction-panel', popover: 'auto', role: 'dialog', tabIndex: -1 })
  panel.ariaLabel = say('Reactions')
  /** @param {Place} place @param {Element} button */
  const open = (place, button) => {
    const own = ownOf(place)
    const choice = choicesIn(place).map((val) => {
      const one = make(
        'button',
        { type: 'button', ariaLabel: say('React with {reaction}', { reaction: val }) },
        val,
      )
      one.ariaPressed = String(val === own)
      one.addEventListener('click', () => {
        panel.hidePopover()
        react(place, val)
      })
      return one
    })
    const me = place.tinode.getCurrentUserID()
    const who = reactedTo(place).map((it) =>
      make('li', {}, make('span', {}, it.val), make('bdi', {}, people(it, me, nameIn(place)))),
    )
    panel.replaceChildren(make('div', { role: 'group' }, ...choice))
    if (who.length > 0) panel.append(make('ul', {}, ...who))
    document.getElementById('app-container')?.append(panel)
    Object.assign(panel.style, { left: 0, top: 0 }) // it has its whole width there
    panel.showPopover()
    const { left, top, bottom } = button.getBoundingClientRect()
    const { width, height } = panel.getBoundingClientRect()
    const x = Math.min(Math.max(left - width / 2, 8), innerWidth - width - 8)
    const y =
      top - height - 4 > 8 ? top - height - 4 : Math.min(bottom + 4, innerHeight - height - 8)
    Object.assign(panel.style, { left: `${x}px`, top: `${y}px` })
    ;(choice.find((it) => it.ariaPressed === 'true') ?? choice[0])?.focus()
  }
  flotilla.closesByEscape(panel, () => panel.hidePopover())
  panel.addEventListener('keydown', (/** @type {KeyboardEvent} */ event) => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key] ?? 0
    const all = [...panel.querySelectorAll('button')]
    const at = all.indexOf(document.activeElement)
    if (step !== 0) all.at((at + step) % all.length)?.focus()
  })

  /** What shows reactions to a message, `props`, and is drawn again when they change. */
  class Live extends React.Component {
    componentDidMount() {
      drawn.add(/** @type {any} */ (this))
      askSoon(this.props.tinode, this.props.topic)
    }
    componentWillUnmount() {
      drawn.delete(/** @type {any} */ (this))
    }
  }

  class Reactions extends Live {
    render() {
      /** @type {Place} */
      const place = this.props
      const me = place.tinode.getCurrentUserID()
      const canReact = choicesIn(place)
      const own = ownOf(place)
      const isPoll = flotilla.pollIn(place) !== null
      const shown = reactedTo(place).filter(({ val }) => !isPoll || !votes.includes(val))
      const chips = shown.map((it) => {
        const who = people(it, me, nameIn(place))
        const about = {
          title: who,
          'aria-label': `${it.val} ${who}`,
          'aria-pressed': it.val === own,
        }
        const disabled = !canReact.includes(it.val) && it.val !== own
        const onClick = () => react(place, it.val)
        const count = it.count > 1 ? createElement('span', {}, it.count) : null
        return createElement(
          'button',
          { type: 'button', key: it.val, disabled, onClick, ...about },
          it.val,
          count,
        )
      })
      const more = createElement(
        'button',
        {
          type: 'button',
          key: 'more',
          className: 'react',
          title: say('Add reaction'),
          'aria-label': say('Add reaction'),
          'aria-haspopup': 'dialog',
          onClick: (/** @type {any} */ event) => open(place, event.currentTarget),
        },
        createElement('i', { className: 'material-icons', 'aria-hidden': true }, 'add_reaction'),
      )
      return createElement(
        'div',
        { className: 'reactions' },
        chips,
        canReact.length > 0 && !isPoll ? more : null, // it would take the place of their vote
      )
    }
  }

  /** Below a message. The app draws it. @param {Place} props */
  const reactions = ({ topic, seq, tinode }) =>
    Tinode.isServerAssignedSeq(seq)
      ? createElement(Reactions, { key: 'reactions', topic, seq, tinode })
      : null
  /** @param {Place} place */
  const canReact = (place) => choicesIn(place).length > 0
  const reacting = { Live, askAnew, reactedTo, react, canReact, nameIn }
  Object.assign(flotilla, { reactions, reacting })
})()
