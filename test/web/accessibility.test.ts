import { expect, test } from 'vitest'
import { pagePart } from './page-part.ts'

type Props = Record<string, unknown>
const { usable } = pagePart<{ usable: (type: unknown, props: Props) => Props }>('accessibility.js')
const element = (type: string, props: Props) => ({ type, props: usable(type, props) })
const icon = (name: string, className = 'material-icons') =>
  element('i', { className, children: name })
const onClick = () => {}

test('a button with an icon alone is called by what it does', () => {
  const menu = usable('a', { href: '#', onClick, children: icon('more_vert') })
  expect(menu).toMatchObject({ role: 'button', 'aria-label': 'Menu', 'aria-haspopup': 'menu' })
  expect(icon('more_vert').props).toMatchObject({ 'aria-hidden': true })
  expect(usable('button', { children: icon('call_end') })).toMatchObject({
    'aria-label': 'Hang up',
  })
  for (const name of ['attach_file', 'photo'])
    expect(usable('a', { onClick, children: icon(name) })['aria-label']).toMatch(/^Attach a/)
  const named = usable('a', { onClick, children: [icon('edit'), 'Edit'] })
  expect(named['aria-label']).toBeUndefined()
  expect(usable('a', { onClick, title: 'Senden', children: icon('send') })).not.toHaveProperty(
    'aria-label',
  )
})

test('icons that add something to a text are said', () => {
  const mark = 'material-icons small'
  expect(icon('done_all', mark).props).toMatchObject({ role: 'img', 'aria-label': 'Received' })
  expect(icon('done_all', `${mark} blue`).props).toMatchObject({ 'aria-label': 'Read' })
  expect(icon('podcasts', 'material-icons as-badge').props).toMatchObject({
    'aria-label': 'Channel',
  })
})

test('what a mouse can press, keys can, and links and fields stay as they are', () => {
  expect(usable('div', { className: 'pinned', onClick })).toMatchObject({
    role: 'button',
    tabIndex: 0,
  })
  const box = { className: 'material-icons blue clickable', id: 'sound', onClick }
  const checked = { role: 'checkbox', 'aria-checked': true, 'aria-labelledby': 'sound-label' }
  expect(usable('i', { ...box, children: 'check_box' })).toMatchObject(checked)
  expect(usable('label', { htmlFor: 'sound' })).toMatchObject({ id: 'sound-label' })
  for (const [type, props] of [
    ['a', { href: 'https://example.org' }],
    ['input', { onClick }],
  ] as const)
    expect(usable(type, props)).toEqual(props)
  const component = () => null
  const props = { onClick }
  expect(usable(component, props)).toBe(props)
})

test('sliders have names', () => {
  expect(usable('input', { type: 'range', className: 'zoomer' })['aria-label']).toBe('Zoom')
  const slider = { parentElement: { previousElementSibling: { textContent: 'Text size:' } } }
  const { ref } = usable('input', { type: 'range' }) as { ref: (element: object) => void }
  ref(slider)
  expect(slider).toHaveProperty('ariaLabel', 'Text size:')
})
