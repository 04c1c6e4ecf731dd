// @ts-check
// The first page that people see. The web app has a small picture for "create an account", asks everybody for an
// e-mail address, and says that it has sent a code where nobody can. This script shows what this cluster offers.
;(() => {
  'use strict'
  /**
   * @type {{
   *   signIn?: { name: string, address: string },
   *   signUp: 'open' | 'invitation' | 'closed',
   *   codesBy?: 'email' | 'tel',
   *   needsAddress: boolean,
   *   asksFor: string,
   *   say(text: string, values?: object): string,
   *   withInvitation(address: object[] | null): object[] | null,
   *   isReturning(panel: { errorLevel: string | null, tinode: { isConnected(): boolean } }): boolean,
   *   keepToken(tinode: { setAuthToken(token: object): void }, given: { token: string, expires: string }): void,
   *   loginBasic(tinode: any, login: string, password: string, address?: object): Promise<object>,
   *   make(name: string, properties: object, text: string): Element,
   *   askedChat(): string | undefined,
   *   openChat(): string | undefined,
   *   withoutCode(): string,
   *   putsLinkAside(app: { setState(state: object): void }): boolean,
   *   whyLoggedOut(): string | null,
   *   app?: { tinode: { isAuthenticated(): boolean } },
   * }}
   */
  const flotilla = /** @type {any} */ (window).flotilla
  const { signIn, signUp, codesBy, needsAddress, say } = flotilla

  // Which address the app's form for new accounts wants.
  flotilla.asksFor = codesBy ?? 'none'

  // People who come back find their chats, unless they have said that they do not want it. Without this the app logs them
  // out at each reload.
  const staying = 'keep-logged-in'
  if (localStorage.getItem(staying) === null) localStorage.setItem(staying, 'true')

  // The app logs them in with the token of the last time. It asks for a name and password only if a node does not take that.
  let isReturning = localStorage.getItem(staying) === 'true'
  flotilla.isReturning = ({ errorLevel, tinode }) => {
    const token = JSON.parse(localStorage.getItem('auth-token') ?? 'null')
    const isRefused = errorLevel === 'err' && tinode.isConnected()
    isReturning &&= !isRefused && Date.parse(token?.expires) > Date.now()
    return isReturning
  }

  // After a new password only the token in the answer is good.
  flotilla.keepToken = (tinode, { token, expires }) => {
    const kept = { token, expires: new Date(expires) }
    tinode.setAuthToken(kept)
    if (localStorage.getItem(staying) === 'true')
      localStorage.setItem('auth-token', JSON.stringify(kept))
  }

  /** Up to 0.3.17 the fields of the page took so many characters of a password, and dropped the rest unseen. */
  const onceTaken = 32
  flotilla.loginBasic = (tinode, login, password, address) =>
    tinode.loginBasic(login, password, address).catch((/** @type {any} */ error) => {
      if (error.code !== 401 || password.length <= onceTaken) throw error
      return tinode.loginBasic(login, password.slice(0, onceTaken), address)
    })

  /** @param {Element} form @param {string} text @param {() => void} go */
  const addButton = (form, text, go) => {
    const button = document.createElement('button')
    button.type = 'button' // does not send the form
    button.className = 'secondary'
    button.textContent = text
    button.addEventListener('click', go)
    const row = document.createElement('div')
    row.className = 'dialog-buttons'
    row.append(button)
    form.append(row)
  }

  /** @param {HTMLFormElement} form */
  const completeLogin = (form) => {
    const why = flotilla.whyLoggedOut()
    if (why !== null) form.prepend(flotilla.make('p', { role: 'alert' }, why))
    if (signIn !== undefined)
      addButton(form, say('Sign in with {name}', { name: signIn.name }), () => {
        const chat = flotilla.askedChat()
        location.assign(signIn.address + (chat ? `?chat=${encodeURIComponent(chat)}` : ''))
      })
    if (signUp !== 'closed')
      addButton(form, say('Create account'), () => (location.hash = '#register'))
    /** @type {HTMLElement | null} */
    const forgotten = form.querySelector('a[href="#reset"]')
    if (codesBy === undefined && forgotten !== null) forgotten.style.display = 'none'
  }

  /** As it was typed. The app takes its form away while somebody chooses a part of their photo. */
  let invitation = ''

  /** The app's form has one field, for an address. @param {HTMLFormElement} form */
  const askForInvitation = (form) => {
    const field = document.createElement('input')
    field.type = 'text' // the app's styles look for it
    field.placeholder = say('Invitation')
    field.required = true
    field.autocomplete = 'off'
    field.value = invitation
    field.addEventListener('input', () => (invitation = field.value))
    const row = document.createElement('div')
    row.className = 'panel-form-row'
    row.append(field)
    form.querySelectorAll('.panel-form-row')[1]?.after(row) // behind the name
  }

  /** With an address people can set a new password, and others find them. The app wants one from everybody. */
  const letAddressOut = (/** @type {HTMLInputElement} */ field) => {
    field.required = false
    const hint = document.createElement('small')
    hint.className = 'gray'
    hint.textContent = say('optional')
    field.closest('.panel-form-row')?.append(hint) // the app writes its placeholder again and again
  }

  /** What a new account is asked for: `address` is from the app's own field. */
  flotilla.withInvitation = (address) =>
    signUp === 'invitation' ? [...(address ?? []), { meth: 'invite', val: invitation }] : address

  /** @type {WeakSet<Element>} */
  const seen = new WeakSet()
  /** @param {Element | null} element @param {(element: any) => void} change */
  const once = (element, change) => {
    if (element === null || seen.has(element)) return
    seen.add(element)
    change(element)
  }
  new MutationObserver(() => {
    once(document.getElementById('login-form'), completeLogin)
    if (signUp === 'invitation') once(document.querySelector('form:has(.umn)'), askForInvitation)
    if (!needsAddress)
      once(document.querySelector('form:has(.umn) :is([type=email], [type=tel])'), letAddressOut)
  }).observe(document, { childList: true, subtree: true })

  // Until the login a link waits outside the address. The app did that only with the one that loaded the page: a later one was lost
  // at a wrong password, and on a phone its empty chat hid the form.
  flotilla.putsLinkAside = (app) => {
    const requestedTopic = flotilla.openChat()
    if (flotilla.app || !requestedTopic) return false
    app.setState({ requestedTopic })
    const isForm = /^#(register|reset|cred)\//.test(location.hash)
    location.replace(isForm ? location.hash.replace(/\/[^?]*/, '') : '#')
    return true
  }

  // The app left the code in the address, which people pass on as a link. "Back" sent a used code again.
  flotilla.withoutCode = () => {
    if (/^#cred\b/.test(location.hash))
      history.replaceState(history.state, '', `#/${flotilla.openChat() ?? ''}`)
    return location.hash
  }

  // "Back" leads from the chats to the forms for a new account. Who is logged in stays at the chats. They come with a code for a further address.
  const forNewcomers = /^#(register\b|reset\b|cred\b(?!.*[?&]code=))/
  window.addEventListener('hashchange', (event) => {
    if (!forNewcomers.test(location.hash) || !flotilla.app?.tinode.isAuthenticated()) return
    event.stopImmediatePropagation()
    location.replace('#/')
  })
})()
