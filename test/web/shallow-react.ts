/** An element of React. */
interface Element {
  readonly type: any
  readonly key: string | null
  readonly ref: unknown
  readonly props: any
}

/** A component that is drawn, and what it has drawn last. */
interface Drawn {
  readonly it: any
  readonly changes: object[]
  readonly callbacks: (() => void)[]
  children: Map<unknown, Drawn>
  elements: Element[]
  isDirty: boolean
}

/** Draws as React does, with its order of calls, but makes no elements of the page, and goes only into the components that it is shown. */
export class ShallowReact {
  readonly #all = new Map<unknown, Drawn>()
  readonly #task: (run: () => void) => void
  readonly #open: (element: Element) => Element | null
  readonly #host: unknown
  #root: Drawn | undefined
  #isDue = false

  /** `open` gives the element of a class that is drawn in the place of one, if any. `host`: what a `ref` gets. */
  constructor(
    task: (run: () => void) => void,
    open: (element: Element) => Element | null,
    host: unknown,
  ) {
    this.#task = task
    this.#open = open
    this.#host = host
  }

  render(element: Element): void {
    this.#commit((effects) => (this.#root = this.#draw(undefined, this.#open(element)!, effects)))
  }

  /** Draws what has changed. After a click React does so at once. */
  flush(): void {
    if (!this.#isDue) return
    this.#isDue = false
    this.#commit((effects) => this.#visit(this.#root!, effects))
  }

  /** What a component has drawn last, at any depth. */
  elementsOf(component: unknown): readonly Element[] {
    return this.#all.get(component)?.elements ?? []
  }

  get components(): any[] {
    return [...this.#all.keys()]
  }

  readonly #updater = {
    enqueueSetState: (it: unknown, change: object, callback?: () => void): void => {
      const drawn = this.#all.get(it)
      if (drawn === undefined) return
      drawn.isDirty = true
      drawn.changes.push(change)
      if (callback) drawn.callbacks.push(callback)
      if (this.#isDue) return
      this.#isDue = true
      this.#task(() => this.flush())
    },
    enqueueForceUpdate: (it: unknown, callback?: () => void): void =>
      this.#updater.enqueueSetState(it, {}, callback),
  }

  #commit(draw: (effects: (() => void)[]) => void): void {
    const effects: (() => void)[] = []
    draw(effects)
    for (const effect of effects) effect()
  }

  #visit(drawn: Drawn, effects: (() => void)[]): void {
    if (drawn.isDirty) this.#draw(drawn, drawn.it, effects)
    else for (const child of drawn.children.values()) this.#visit(child, effects)
  }

  #draw(old: Drawn | undefined, { type, props }: Element, effects: (() => void)[]): Drawn {
    const it = old?.it ?? Object.assign(new type(props), { updater: this.#updater })
    const drawn = old ?? {
      it,
      changes: [],
      callbacks: [],
      children: new Map(),
      elements: [],
      isDirty: true,
    }
    const before = [it.props, it.state]
    const state = Object.assign({}, it.state, ...drawn.changes.splice(0))
    it.props = props
    it.state = Object.assign(state, it.constructor.getDerivedStateFromProps?.(props, state))
    drawn.isDirty = false
    this.#all.set(it, drawn)
    const gone = drawn.children
    drawn.children = new Map()
    drawn.elements = within(it.render(), [])
    for (const element of drawn.elements) {
      const { ref } = element
      if (typeof ref === 'function') ref(this.#host)
      else if (ref) Object.assign(ref, { current: this.#host })
      const child = this.#open(element)
      if (child === null) continue
      const key = element.key ?? child.type
      drawn.children.set(key, this.#draw(gone.get(key), child, effects))
      gone.delete(key)
    }
    for (const child of gone.values()) this.#remove(child)
    effects.push(() => (old ? it.componentDidUpdate?.(...before) : it.componentDidMount?.()))
    effects.push(...drawn.callbacks.splice(0))
    return drawn
  }

  #remove({ it, children }: Drawn): void {
    it.componentWillUnmount?.()
    this.#all.delete(it)
    for (const child of children.values()) this.#remove(child)
  }
}

function within(node: any, found: Element[]): Element[] {
  if (Array.isArray(node)) for (const child of node) within(child, found)
  else if (node?.props && found.push(node)) within(node.props.children, found)
  return found
}
