// esbuild turns `const x = 1` of a module that is loaded on demand into `var x`, and `x = 1` in a function. V8 then takes
// x for a variable, and reads and checks it at each use. This moves such values back into their declarations.
import { parse } from 'acorn'
import { simple } from 'acorn-walk'
import MagicString from 'magic-string'

/**
 * `bundle`: what esbuild has written, as CommonJS. Only modules whose path matches `chosen` are changed; they must not read a
 * variable before it has its first value. Throws if there is none, as it would be if esbuild wrote modules in another way.
 */
export function hoistConstants(bundle, chosen) {
  const program = parse(bundle, { ecmaVersion: 'latest' })
  const declarators = program.body.flatMap((statement) => statement.declarations ?? [])
  // var init_x = __esm({ "src/x.ts"() { … } })
  const modules = declarators
    .filter(({ init }) => init?.callee?.name === '__esm')
    .map(({ init }) => init.arguments[0].properties[0])
    .filter(({ key }) => chosen.test(key.value))
  if (modules.length === 0) throw new Error(`the bundle has no lazy module that matches ${chosen}`)

  const writes = countWrites(program)
  const constants = declarators.filter(({ id, init }) => init === null && writes.get(id.name) === 2)
  const declaredAt = new Map(constants.map(({ id }) => [id.name, id.end]))
  // In the order in which they will run, so that none is used before it has its value.
  const assignments = modules
    .flatMap(({ value }) => value.body.body.map(({ expression }) => expression))
    .filter((it) => it?.operator === '=' && declaredAt.has(it.left.name))
    .sort((a, b) => declaredAt.get(a.left.name) - declaredAt.get(b.left.name))
  const text = new MagicString(bundle)
  /** Constants that were hoisted and are no objects. */
  const primitives = new Set()
  for (const assignment of assignments) {
    const { left, right } = assignment
    if (!isInert(right, primitives)) continue
    text.appendLeft(declaredAt.get(left.name), `=${bundle.slice(right.start, right.end)}`)
    text.remove(assignment.start, assignment.end)
    if (isPrimitive(right, primitives)) primitives.add(left.name)
  }
  return text.toString()
}

/** How often each name is declared or gets a value, in whichever scope. */
function countWrites(program) {
  const writes = new Map()
  const count = ({ name }) => writes.set(name, (writes.get(name) ?? 0) + 1)
  simple(program, {
    VariablePattern: count,
    UpdateExpression: ({ argument }) => count(argument),
    ForInStatement: ({ left }) => count(left),
    ForOfStatement: ({ left }) => count(left),
  })
  return writes
}

/** True if it cannot matter when the value is made: no code runs, and it needs no variables but `primitives`. */
function isInert(node, primitives) {
  switch (node?.type) {
    case 'ArrowFunctionExpression':
      return true
    case 'ArrayExpression':
      return node.elements.every((it) => isInert(it, primitives))
    case 'ObjectExpression':
      return node.properties.every((it) => !it.computed && isInert(it.value, primitives))
    case 'ClassExpression':
      return node.superClass === null && node.body.body.every(isPlainMember)
    default:
      return isPrimitive(node, primitives)
  }
}

function isPrimitive(node, primitives) {
  switch (node?.type) {
    case 'Literal':
      return node.regex === undefined
    case 'Identifier':
      return primitives.has(node.name)
    case 'UnaryExpression':
      return isPrimitive(node.argument, primitives)
    case 'BinaryExpression':
      return isPrimitive(node.left, primitives) && isPrimitive(node.right, primitives)
    default:
      return false
  }
}

function isPlainMember({ type, computed, static: isStatic }) {
  return !computed && (type === 'MethodDefinition' || (type === 'PropertyDefinition' && !isStatic))
}
