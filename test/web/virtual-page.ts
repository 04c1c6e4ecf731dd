import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Script } from 'node:vm'
import { root } from '../tidy-scan.ts'
import { ShallowReact } from './shallow-react.ts'
import { nothing } from './virtual-tab.ts'
import type { VirtualTab } from './virtual-tab.ts'

const { changedScript } = await import(join(root, 'web/app-changes.mjs'))
const read = (path: string): string => readFileSync(join(root, path), 'utf8')

/** They need a network or real elements, or have a stand-in below. */
const leftOut = /^(connect|react-dom|react-intl|qrcodejs|accessibility|focus|push)\.js/
/** Parts that the app loads later: its English texts, the view of a chat, and the menu of a message. */
const parts = ['399.prod.js', '523.prod.js', '125.prod.js']

function textOf(name: string): string {
  if (name === 'react.js') return read('node_modules/react/umd/react.production.min.js')
  if (!name.endsWith('.prod.js')) return read(`web/${name}`)
  return changedScript(name, read(`node_modules/tinode-webapp/umd/${name}`), '')
}

let scripts: Script[] | undefined
const scriptsOfPage = (): Script[] =>
  (scripts ??= [...read('web/index.html').matchAll(/src="umd\/(.*?)\?/g)]
    .map(([, name]) => name!)
    .filter((name) => !leftOut.test(name))
    .flatMap((name) => (name === 'index.prod.js' ? [...parts, name] : name))
    .map((filename) => new Script(textOf(filename), { filename })))

/** A window so high that all messages are in view. */
const panel = new Proxy<any>(
  { clientHeight: 1, scrollHeight: 1, offsetHeight: 1, isConnected: true },
  { get: (own, name) => own[name] ?? nothing },
)

const intl = {
  locale: 'en',
  formatMessage: ({ defaultMessage = '' }, values: Record<string, string> = {}) =>
    defaultMessage.replaceAll(/{(\w+)}/g, (_, name: string) => `${values[name]}`),
}

/** A message as the page has drawn it. */
export interface Bubble {
  readonly seq: number
  /** Of a file: its name and address. */
  readonly content: string
  readonly userFrom: string
  /** A status of the SDK. */
  readonly received: number
  /** `head.replace` of the edit that it shows. */
  readonly edited?: string
}

export function plain(content: any): string {
  const file = content.ent?.[0].data
  return file ? `${file.name} ${file.ref}` : (content.txt ?? content)
}

/** The chat page with the app, its SDK and our scripts, as `collect.mjs` changes them. It draws the open chat, its reactions and polls. */
export class VirtualPage {
  readonly tab: VirtualTab
  readonly flotilla: any = { apiKey: 'k', nodes: [], usable: (_: unknown, props: object) => props }
  readonly #react: ShallowReact

  constructor(tab: VirtualTab) {
    const { flotilla } = this
    this.tab = tab
    this.#react = new ShallowReact(
      (task) => tab.window.setTimeout(task),
      (it) => this.#open(it),
      panel,
    )
    const ReactIntl = {
      injectIntl: (it: unknown) => it,
      defineMessages: (it: unknown) => it,
      createIntl: () => intl,
    }
    const ReactDOM = {
      createRoot: () => ({ render: ({ props }: any) => this.#react.render(props.children) }),
    }
    const flotillaPush = { loggedIn: () => {} }
    Object.assign(tab.window, {
      flotilla,
      flotillaPush,
      ReactIntl,
      ReactDOM,
      QRCode: nothing,
      SENTENCES: {},
    })
    tab.run(() => scriptsOfPage().forEach((script) => script.runInContext(tab.window)))
  }

  get bubbles(): Bubble[] {
    return this.#react
      .elementsOf(this.flotilla.chat)
      .flatMap(({ props }) => ('received' in props ? props : []))
      .map((props) => ({ ...props, content: plain(props.content) }))
  }

  /** The list of chats. */
  get rows(): any[] {
    return this.flotilla.app?.state.chatList ?? []
  }

  /** What the buttons below a message say, or those of a poll. */
  reactionsTo(seq: number): string[] {
    return this.#below(seq)
      .filter(({ props }) => 'aria-pressed' in props)
      .map(
        ({ key, props }) =>
          `${key}${props.children[1]?.props.children ?? 1}${props['aria-pressed'] ? '!' : ''}`,
      )
      .toSorted()
  }

  /** The number in the list of chats. */
  unread(name: string): number {
    return this.rows.find((chat) => chat.name === name)?.unread ?? 0
  }

  open(name: string | null): void {
    this.#click(() => this.flotilla.app?.handleTopicSelected(name))
  }

  write(text: string): void {
    this.#click(() => this.flotilla.chat.sendMessage(text))
  }

  /** One that is too large for a message. */
  sendFile(name: string): void {
    this.#click(() => this.flotilla.chat.sendFileAttachment({ name, type: 'a/b', size: 1e7 }))
  }

  /** As the dialog does. */
  ask(question: string): void {
    const { chat } = this.flotilla
    const poll = { question, answers: ['yes', 'no'] }
    this.#click(() => chat.props.sendMessage(question, undefined, undefined, { poll }))
  }

  /** What can be pressed in a poll: its answers, and "Close poll". */
  buttonsOf({ seq }: Bubble): (() => void)[] {
    return this.#below(seq)
      .filter(({ type, key, props }) => type === 'button' && key !== 'more' && !props.disabled)
      .map(({ props }) => this.#click.bind(this, props.onClick))
  }

  /** In the panel "Send later", for the next full minute. Returns the state of the field for messages. */
  schedule(text: string): { message: string } {
    const { flotilla, tab } = this
    const state = { message: text }
    const props = { topicName: flotilla.chat.state.topic }
    const field = { state, props, setState: (change: object) => Object.assign(state, change) }
    const { parts } = tab.elements.find(({ id }) => id === 'later-panel')
    this.#click(() => {
      flotilla.laterButton(field).props.onClick(nothing)
      const time = tab.elements.find(({ type }) => type === 'datetime-local')
      time.value = flotilla.delays.fieldText(flotilla.serverNow() + 60_000)
      parts.find(({ listeners }: any) => listeners.submit).listeners.submit(nothing)
    })
    return state
  }

  /** "Leave conversation". */
  leave(name: string): void {
    this.#click(() => this.flotilla.app.handleLeaveUnsubRequest(name))
  }

  edit({ seq, content }: Bubble, text: string): void {
    this.#click(() => this.flotilla.chat.handleEditMessage(seq, content))
    this.write(text)
  }

  react({ seq }: Bubble, val: string): void {
    const { app, chat, reacting } = this.flotilla
    this.#click(() => reacting.react({ topic: chat.state.topic, seq, tinode: app.tinode }, val))
  }

  delete(bubble: Bubble, isHard: boolean): void {
    this.#inMenu(bubble, (menu, about) =>
      menu.deleteMessages(false, isHard, about, menu.props.onError),
    )
  }

  /** "Clear messages". */
  clear(): void {
    this.#inMenu({ seq: 0, content: '' }, (menu, about) =>
      menu.deleteMessages(true, false, about, menu.props.onError),
    )
  }

  retry(bubble: Bubble): void {
    this.#inMenu(bubble, (menu, about) => menu.retryMessage(about, menu.props.onError))
  }

  #inMenu(
    { seq, content, edited }: Pick<Bubble, 'seq' | 'content' | 'edited'>,
    choose: (menu: any, about: object) => void,
  ): void {
    const { app, chat } = this.flotilla
    this.#click(() =>
      chat.handleShowMessageContextMenu({ seq, content, replace: Number(edited?.slice(1) ?? 0) }),
    )
    this.#click(() => {
      const menu = this.#react.components.find((it) => it.retryMessage)
      choose(menu, menu.props.params)
      app.handleHideContextMenu()
    })
  }

  #click(act: () => void): void {
    this.tab.run(() => {
      act()
      this.#react.flush()
    })
  }

  #below(seq: number) {
    return this.#react.elementsOf(this.#react.components.find(({ props }) => props.seq === seq))
  }

  /** Of a stored message only its poll is drawn, or else its reactions. */
  #open(element: any): any {
    let { type, props } = element
    if ('received' in props) {
      const reactions = this.flotilla.reactions(props)
      return reactions && (this.flotilla.pollContent(props) ?? reactions)
    }
    if (type?._payload && 'tinode' in props) type = this.#loaded(type)
    const methods = type?.prototype ?? {}
    const isShown = methods.handleConnected || methods.retrySend || methods.retryMessage
    return isShown ? { type, props: { ...props, intl } } : null
  }

  /** A part that React loads when it is first drawn. */
  #loaded({ _payload: part }: any): unknown {
    if (typeof part._result === 'function') {
      const load = part._result
      part._result = null
      load().then((module: object) => {
        part._result = module
        for (const it of this.#react.components) it.forceUpdate()
      })
    }
    return part._result?.default
  }
}
