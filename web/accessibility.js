// @ts-check
// For people who use the web app by keyboard, or hear it. In the app, chats, menus and switches are plain text that only a mouse
// can press, and icons are called by their pictures ("more_vert"). `app-changes.mjs` lets each element of the app pass here first.
;(() => {
  'use strict'
  /** @typedef {Record<string, any>} Props */
  const { flotilla, React } = /** @type {any} */ (window)
  const { focused, say } = flotilla

  /** What a button does that shows only this icon. @type {Record<string, string>} */
  const actions = {
    arrow_back: say('Back'),
    arrow_downward: say('To the last message'),
    attach_file: say('Attach a file'),
    call: say('Accept call'),
    call_end: say('Hang up'),
    cancel: say('Cancel'),
    chat: say('New chat'),
    clear: say('Remove'),
    close: say('Close'),
    content_copy: say('Copy'),
    delete_outline: say('Delete'),
    edit: say('Edit'),
    expand_less: say('Previous'),
    expand_more: say('Menu'),
    file_upload: say('Choose a picture'),
    fullscreen: say('Full screen'),
    fullscreen_exit: say('Smaller'),
    highlight_off: say('Remove'),
    mic: say('Microphone off'),
    mic_off: say('Microphone on'),
    more_vert: say('Menu'),
    open_in_full: say('Full screen'),
    close_fullscreen: say('Smaller'),
    pause_circle_outline: say('Pause'),
    person_add: say('New account'),
    photo: say('Attach a picture'),
    play_arrow: say('Play'),
    qr_code: say('QR code'),
    send: say('Send'),
    settings: say('Settings'),
    videocam: say('Camera off'),
    videocam_off: say('Camera on'),
    visibility: say('Hide password'),
    visibility_off: say('Show password'),
  }
  /** What an icon beside a text adds to it. @type {Record<string, string>} */
  const signs = {
    access_time: say('Sending'),
    block: say('Blocked'),
    dangerous: say('Suspicious'),
    done: say('Sent'),
    done_all: say('Received'),
    group: say('Group'),
    notifications_off: say('Muted'),
    podcasts: say('Channel'),
    verified: say('Verified'),
    verified_user: say('Staff'),
    warning: say('Not sent'),
  }
  const menus = new Set(['expand_more', 'more_vert'])
  const native = new Set(['a', 'button', 'input', 'label', 'select', 'textarea', 'video', 'audio'])

  /** @param {Props} props @param {string} name */
  const has = (props, name) => ` ${props.className ?? ''} `.includes(` ${name} `)

  /** The icon of an element that holds nothing else. @param {any} children @returns {string | undefined} */
  const iconIn = (children) => {
    const all = [children].flat(3).filter((it) => it && it !== true)
    const [{ type, props } = /** @type {any} */ ({})] = all
    return all.length === 1 && type === 'i' && has(props, 'material-icons')
      ? String(props.children)
      : undefined
  }

  /** Keys that press a button. @param {any} event */
  const press = (event) => {
    if (event.target !== event.currentTarget || ![' ', 'Enter'].includes(event.key)) return
    event.preventDefault()
    event.currentTarget.click()
  }
  const button = { role: 'button', tabIndex: 0, onKeyDown: press }

  /** A key press has no place, and the app opens its menus where somebody has clicked. @param {(event: any) => void} open */
  const placed = (open) => (/** @type {any} */ event) => {
    if (event.detail === 0) {
      const { left, bottom } = event.currentTarget.getBoundingClientRect()
      Object.assign(event, { pageX: left, pageY: bottom })
    }
    open(event)
  }

  /** @param {any} event */
  const moveInMenu = (event) => {
    const { currentTarget: menu, key } = event
    if (key === 'Tab') return flotilla.app.handleHideContextMenu()
    const items = [...menu.querySelectorAll('[role=menuitem]:not(.disabled)')]
    const at = items.indexOf(document.activeElement)
    const next = { ArrowDown: at + 1, ArrowUp: Math.max(at, 0) - 1, Home: 0, End: -1 }[key]
    const begins = (/** @type {Element} */ it) =>
      it.textContent?.toLowerCase().startsWith(key.toLowerCase())
    const found =
      next === undefined
        ? key.length === 1 && [...items.slice(at + 1), ...items].find(begins)
        : items.at(next % items.length)
    if (!found || key === ' ') return
    event.preventDefault()
    found.focus()
  }
  /** In a dialog, Tab leads from the last field to the first one. @param {any} event */
  const stayInDialog = (event) => {
    if (event.key !== 'Tab') return
    const all = [...event.currentTarget.querySelectorAll('a, button, input, [tabindex="0"]')]
    const [from, to] = event.shiftKey ? [all.at(0), all.at(-1)] : [all.at(-1), all.at(0)]
    if (document.activeElement !== from) return
    event.preventDefault()
    to.focus()
  }

  /** For `focused`, where the app has no reference of its own. */
  const [ofDialog, ofInfo] = [{}, {}]
  /** It is called by its title, and says what it asks. @param {Props} props @returns {Props} */
  const dialog = ({ className, children: [title, content, ...rest] }) => ({
    role: 'dialog',
    'aria-modal': true,
    'aria-labelledby': 'dialog-title',
    'aria-describedby': className === 'alert' ? 'dialog-text' : undefined,
    onKeyDown: stayInDialog,
    ref: focused(ofDialog),
    children: [
      React.cloneElement(title, { id: 'dialog-title' }),
      className === 'alert' ? React.cloneElement(content, { id: 'dialog-text' }) : content,
      ...rest,
    ],
  })

  /** The app's menu opens upwards if it does not fit below, also out of the window. @param {Props} props @returns {Props} */
  const menu = ({ ref, style }) => ({
    role: 'menu',
    onKeyDown: moveInMenu,
    ref: focused(ref),
    style: { ...style, top: `max(0px, ${style.top})` },
  })

  /** For a control that no label points to. @param {any} element */
  const nameByRow = (element) => {
    const label = element?.closest('tr, li, .panel-form-row')?.querySelector('td, label')
    if (label) element.ariaLabel = label.textContent
  }

  /** For the sliders of the settings. @param {any} element */
  const nameByRowAbove = (element) => {
    if (element) element.ariaLabel = element.parentElement.previousElementSibling?.textContent
  }

  /** @param {Props} props @returns {Props | undefined} */
  const input = ({ type, tabIndex, className }) => {
    if (tabIndex > 0) return { tabIndex: 0 } // it would come before all else on the page
    if (type === 'radio') return { ref: nameByRow }
    if (className === 'zoomer') return { 'aria-label': say('Zoom') }
    if (type === 'range') return { ref: nameByRowAbove }
    return className?.includes('inputfile') ? { 'aria-label': actions.file_upload } : undefined
  }

  /** @param {Props} props @returns {Props} */
  const icon = (props) => {
    const { children, onClick, id } = props
    if (onClick && String(children).includes('check_box')) {
      const name = id ? { 'aria-labelledby': `${id}-label` } : { ref: nameByRow }
      return { ...button, role: 'checkbox', 'aria-checked': children === 'check_box', ...name }
    }
    if (onClick) return { ...button, 'aria-label': actions[children] }
    const isSign = has(props, 'as-badge') || has(props, 'small')
    const name = children === 'done_all' && has(props, 'blue') ? say('Read') : signs[children]
    return isSign && name ? { role: 'img', 'aria-label': name } : { 'aria-hidden': true }
  }

  /** @param {Props} props @returns {Props} */
  const link = ({ children, onClick, title }) => {
    const name = children === '×' ? 'clear' : iconIn(children)
    const label = name !== undefined && !title ? { 'aria-label': actions[name] ?? name } : {}
    if (!name || !menus.has(name)) return { ...button, ...label }
    return { ...button, ...label, 'aria-haspopup': 'menu', onClick: placed(onClick) }
  }

  /** What an element of the app gets besides its own. @param {string} type @param {Props} props @returns {Props | undefined} */
  const added = (type, props) => {
    const { className, id, onClick, children, htmlFor } = props
    if (type === 'i' && has(props, 'material-icons')) return icon(props)
    if (type === 'a') return onClick && link(props)
    if (type === 'button') return { 'aria-label': actions[iconIn(children) ?? ''] }
    if (type === 'label') return htmlFor && { id: `${htmlFor}-label` }
    if (type === 'input') return input(props)
    if (id === 'send-message-input') return { 'aria-describedby': 'reply-quote-preview' }
    if (id === 'info-view') return { ref: focused(ofInfo) }
    if (has(props, 'panel-title')) return { role: 'heading', 'aria-level': 2, tabIndex: -1 }
    if (type === 'ul' && className === 'menu') return menu(props)
    if (type === 'li' && 'data-id' in props)
      return { role: 'menuitem', tabIndex: -1, onKeyDown: press }
    if (type === 'li') return has(props, 'selected') ? { 'aria-current': true } : undefined
    if (className === 'alert' || className === 'forward-dialog') return dialog(props)
    if (className === 'text-box' || className === 'action-text') return button // a click reaches the row around it
    if (has(props, 'info-box')) return { role: 'alert' }
    if (has(props, 'lettertile')) return { 'aria-hidden': true }
    if (type === 'img' && has(props, 'avatar')) return { alt: '' }
    if (className === 'menuTrigger lower' && children)
      // between pinned messages
      return {
        children: React.cloneElement(children, {
          'aria-label': say('Next'),
          'aria-haspopup': null,
        }),
      }
    if (className === 'unread')
      return { role: 'img', 'aria-label': say('{count} unread', { count: children }) }
    if (has(props, 'online')) return { role: 'img', 'aria-label': say('Online') }
    return onClick && !native.has(type) ? link(props) : undefined
  }

  /** @param {any} type @param {Props} props */
  const usable = (type, props) =>
    typeof type === 'string' ? { ...props, ...added(type, props) } : props

  // The app makes some elements in the old way. Our own scripts name theirs themselves.
  const { createElement } = React
  React.createElement = (
    /** @type {any} */ type,
    /** @type {any} */ props,
    /** @type {any[]} */ ...children
  ) =>
    typeof type === 'string' && props?.onClick
      ? createElement(
          type,
          { ...props, ...added(type, { ...props, children: children[0] }) },
          ...children,
        )
      : createElement(type, props, ...children)

  /** Whether somebody who opens a chat, or answers a message, can type at once. On phones that would cover half of the chat; without a mouse it helps most. */
  const startsTyping = () =>
    !matchMedia('(max-width: 640px), (pointer: coarse)').matches &&
    !document.activeElement?.closest('input, dialog, #message-search, [popover], [role=dialog]')
  Object.assign(flotilla, { usable, startsTyping })
})()
