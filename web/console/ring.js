// The ring: a slice for each partition, in the colour of its leader. Outside it an arc in the colour of the
// node that should lead, where that is another one.
import { colourOf, svg } from './page.js'

const drawn = document.querySelector('#ring')
const inner = 62
const outer = 92
const nobody = '#c22f2f'
/** Undefined until the first look. A node that has no table yet tells of no partitions. */
let slices

export function drawRing({ partitions }, moved, names, perSecond) {
  if (slices?.length !== partitions.length) layOut(partitions.length)
  for (const [i, it] of partitions.entries()) {
    const { leader, preferred } = slices[i]
    leader.setAttribute('fill', it.actual === null ? nobody : colourOf(it.actual, names))
    preferred.setAttribute(
      'fill',
      it.actual === it.preferred ? 'none' : colourOf(it.preferred, names),
    )
    leader.dataset.says = `Partition ${it.partition}: led by ${it.actual ?? 'nobody'}, should be ${it.preferred}; copies on ${it.replicas.join(', ')}`
    if (!moved.has(it.partition)) continue
    leader.classList.remove('moved')
    leader.getBoundingClientRect() // so that the animation begins again
    leader.classList.add('moved')
  }
  drawn.querySelector('.number').textContent = perSecond
  drawn.setAttribute('aria-label', summary(partitions, names))
}

function layOut(count) {
  slices = Array.from({ length: count }, (_, i) => ({
    leader: svg('path', { d: arc(i, count, inner, outer) }),
    preferred: svg('path', { d: arc(i, count, outer + 2, outer + 6) }),
  }))
  drawn.replaceChildren(
    ...slices.flatMap(({ leader, preferred }) => [leader, preferred]),
    svg('text', { class: 'number', y: 4 }),
    svg('text', { class: 'unit', y: 18 }, 'messages a second'),
  )
}

function arc(i, count, from, to) {
  const at = (turn, radius) => {
    const angle = (turn / count) * 2 * Math.PI - Math.PI / 2
    return `${(Math.cos(angle) * radius).toFixed(2)} ${(Math.sin(angle) * radius).toFixed(2)}`
  }
  const end = i + 0.9999
  const large = count === 1 ? 1 : 0
  return `M${at(i, from)}L${at(i, to)}A${to} ${to} 0 ${large} 1 ${at(end, to)}L${at(end, from)}A${from} ${from} 0 ${large} 0 ${at(i, from)}Z`
}

function summary(partitions, names) {
  const led = names.map(
    (name) => `${name} leads ${partitions.filter(({ actual }) => actual === name).length}`,
  )
  return `${partitions.length} partitions: ${led.join(', ')}`
}

const says = document.querySelector('#slice')
const usual = says.textContent
drawn.addEventListener('pointerover', ({ target }) => {
  says.textContent = target.dataset?.says ?? usual
})
drawn.addEventListener('pointerleave', () => {
  says.textContent = usual
})
