import type { CommandModule } from 'yargs'
import type { MemberProgress, NodesReport } from '../../admin/facts.ts'
import { ClusterChange, memberPatienceMs, RemovalUnconfirmed } from '../cluster/change-cluster.ts'
import { lackedFiles, moreNodes } from '../cluster/too-few-copies.ts'
import { removeEdgesOf } from '../cluster/edges-beside.ts'
import { findCluster, NobodyAnswered, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { askForNodes, fullTargets, unledPartitions } from '../cluster/members.ts'
import { Replacement } from '../cluster/replacement.ts'
import { CommandFailed } from '../exit-codes.ts'
import { bar, print, printJson, printNeeded, ProgressLine, say, table } from '../output.ts'
import { newJoin, validOption } from './token.ts'

type Asked = Whereabouts & { readonly json: boolean }
type Named = Asked & { readonly name: string }

interface Removal {
  readonly isDead: boolean
  readonly loseFiles?: boolean
  /** The node that takes its place. */
  readonly heir?: MemberProgress
}

const jsonOption = { type: 'boolean', default: false, describe: 'print JSON' } as const
const nameOption = { type: 'string', demandOption: true, describe: 'name of the node' } as const
const watchEveryMs = 1_000

const drainCommand: CommandModule<object, Named & { wait: boolean }> = {
  command: 'drain <name>',
  describe: 'let the cluster take from a node what it holds; it stays a member',
  builder: (y) =>
    y
      .positional('name', nameOption)
      .options(whereaboutsOptions)
      .option('wait', { type: 'boolean', default: false, describe: 'until it holds nothing' })
      .option('json', jsonOption) as never,
  handler: (argv) =>
    changing(argv, async (change, line) => {
      await change.setState(argv.name, 'draining')
      const isGone = argv.wait && (await change.drained(argv.name)) === 'gone'
      line.end()
      if (isGone) throw new CommandFailed('refused', `somebody has removed ${argv.name} meanwhile`)
      return argv.wait ? `${argv.name} holds nothing` : `${argv.name} drains`
    }),
}

const activateCommand: CommandModule<object, Named> = {
  command: 'activate <name>',
  describe: 'end a drain: the node may be given partitions again',
  builder: (y) =>
    y
      .positional('name', nameOption)
      .options(whereaboutsOptions)
      .option('json', jsonOption) as never,
  handler: (argv) =>
    changing(argv, async (change) => {
      await change.setState(argv.name, 'active')
      return `${argv.name} is active`
    }),
}

const removeCommand: CommandModule<object, Named & { dead: boolean; 'lose-files': boolean }> = {
  command: 'remove <name>',
  describe:
    'drain a node, wait, and take it out of the cluster for ever; may be interrupted and repeated',
  builder: (y) =>
    y
      .positional('name', nameOption)
      .options(whereaboutsOptions)
      .option('dead', {
        type: 'boolean',
        default: false,
        describe: 'at once and without asking it: it will not come back',
      })
      .option('lose-files', {
        type: 'boolean',
        default: false,
        describe: 'with --dead: although it may have the only copies of files',
      })
      .option('json', jsonOption) as never,
  handler: (argv) =>
    changing(argv, async (change, line) => {
      if (argv['lose-files'] && !argv.dead) {
        throw new CommandFailed('usage', '--lose-files goes only with --dead')
      }
      return removed(change, line, argv.name, { isDead: argv.dead, loseFiles: argv['lose-files'] })
    }),
}

const replaceCommand: CommandModule<object, Named & { valid: string; with: string | undefined }> = {
  command: 'replace <name>',
  describe: 'let a new node join, wait until it is active, then remove this one',
  builder: (y) =>
    y
      .positional('name', nameOption)
      .options(whereaboutsOptions)
      .option('valid', validOption)
      .option('with', {
        type: 'string',
        requiresArg: true,
        describe: 'name of the new node, when it has joined already',
      })
      .option('json', jsonOption) as never,
  handler: (argv) =>
    changing(argv, async (change, line, nodes) => {
      if (argv.with !== undefined) await change.member(argv.with)
      const already = await removedAlready(change, argv.name)
      if (already !== null) return already
      const before = (await change.report()).nodes
      const old = await change.member(argv.name)
      const replacement = new Replacement(change, line, old)
      const fresh = await (argv.with === undefined
        ? replacement.joined(before, await showJoin(nodes, argv))
        : replacement.named(argv.with))
      line.end()
      say(`${fresh.name} is active`)
      // By now another member may have its name.
      const now = (await change.report()).nodes.find((it) => it.index === old.index)
      if (now === undefined) return `somebody else has removed ${argv.name}`
      return removed(change, line, argv.name, { isDead: !old.up && !now.up, heir: fresh })
    }),
}

export const nodesCommand: CommandModule<object, Asked & { watch: boolean }> = {
  command: 'nodes',
  describe: 'show the members, and what each should hold and holds; drain, remove, replace them',
  builder: (y) =>
    y
      .command(drainCommand)
      .command(activateCommand)
      .command(removeCommand)
      .command(replaceCommand)
      .options(whereaboutsOptions)
      .option('watch', { type: 'boolean', default: false, describe: 'go on until Ctrl-C' })
      .option('json', jsonOption) as never,
  handler: async (argv) => {
    const nodes = findCluster(argv)
    const first = await askForNodes(nodes)
    if (argv.watch) await watch(nodes, first, argv.json)
    else if (argv.json) printJson(first)
    else print(reportText(first))
  },
}

function reportText(report: NodesReport): string {
  return [shown(report), ...fullTargets(report)].join('\n')
}

/** Shows each report that differs from the one before, until Ctrl-C. Nodes that do not answer may come back. */
async function watch(
  nodes: readonly KnownNode[],
  first: NodesReport,
  json: boolean,
): Promise<never> {
  let found: NodesReport | NobodyAnswered = first
  let last = ''
  for (;;) {
    if (found instanceof NobodyAnswered) {
      if (found.message !== last) say(found.message)
      last = found.message
    } else {
      const text = json ? JSON.stringify(found) : reportText(found)
      if (process.stdout.isTTY && !json) print(`\x1b[2J\x1b[H${text}`)
      else if (text !== last) print(text)
      last = text
    }
    await new Promise((go) => setTimeout(go, watchEveryMs))
    found = await askForNodes(nodes).catch((error: unknown) => {
      if (error instanceof NobodyAnswered) return error
      throw error
    })
  }
}

/** Prints the command for the node that is to take the place of `name`. Returns the id of its token. */
async function showJoin(
  nodes: readonly KnownNode[],
  { name, valid, json }: Named & { readonly valid: string },
): Promise<string> {
  const { made, join } = await newJoin(nodes, valid, name)
  say('On the new machine:\n')
  if (json) say(join)
  else printNeeded(join)
  say(`\nIf this is interrupted: flotilla nodes replace ${name} --with NEW-NODE\n`)
  return made.id
}

/** Runs a change. Progress goes to stderr, the result to stdout. */
async function changing(
  argv: Asked & { readonly name: string },
  run: (change: ClusterChange, line: ProgressLine, nodes: readonly KnownNode[]) => Promise<string>,
): Promise<void> {
  const line = new ProgressLine()
  const found = findCluster(argv)
  // The node itself may end while this runs.
  const nodes = [
    ...found.filter(({ name }) => name !== argv.name),
    ...found.filter(({ name }) => name === argv.name),
  ]
  const change = new ClusterChange(nodes, line, memberPatienceMs)
  try {
    const done = await run(change, line, nodes)
    // Perhaps others have removed further nodes meanwhile.
    const few = await change.fewCopies()
    if (few !== '') say(`${few}; ${moreNodes}`)
    if (argv.json) printJson({ node: argv.name, done })
    else say(done)
  } catch (error) {
    // An empty stdout would say that nothing was done.
    if (argv.json && error instanceof RemovalUnconfirmed) printJson({ node: argv.name, done: null })
    throw error
  } finally {
    line.end()
  }
}

async function removed(
  change: ClusterChange,
  line: ProgressLine,
  name: string,
  how: Removal,
): Promise<string> {
  const already = await removedAlready(change, name)
  if (already !== null) return already
  const done = await change.unlessRemoved(name, takeOut(change, line, name, how))
  return done ?? `somebody else has removed ${name}`
}

/** Null: somebody else was first. */
async function takeOut(
  change: ClusterChange,
  line: ProgressLine,
  name: string,
  { isDead, loseFiles = false, heir }: Removal,
): Promise<string | null> {
  const member = await change.member(name)
  if (isDead && member.up) {
    throw new CommandFailed(
      'refused',
      `${name} is not dead: the others are linked to it. Leave --dead out, or stop it first`,
    )
  }
  await change.findOthersThan(name)
  // Neither an edge nor a node that still joins holds anything.
  if (!isDead && member.role !== 'edge' && member.state !== 'joining') {
    if (!member.up) {
      say(`${name} does not answer; if it will not come back, --dead removes it at once`)
    }
    if ((await change.drainAndWait(name, heir)) === 'gone') return null
    line.end()
  }
  const { nodes } = await change.report()
  await change.remove(name, isDead, loseFiles)
  const done = `${name} is removed, for ever; its folder still has the secret of the cluster, which flotilla secret rotate changes`
  const node = nodes.find((it) => it.name === name) ?? member
  return [done, ...(await removeEdgesOf(node, nodes, change))].join('\n')
}

/** Null if the node was not removed. The command that removed it may have been interrupted before it came to the edges. */
async function removedAlready(change: ClusterChange, name: string): Promise<string | null> {
  const former = await change.formerMember(name)
  if (former === undefined) return null
  const { nodes } = await change.report()
  const edges = await removeEdgesOf({ ...former, up: false }, nodes, change)
  return [`${name} is removed already`, ...edges].join('\n')
}

function shown(report: NodesReport): string {
  const isTerminal = process.stdout.isTTY
  const head = ['node', 'index', 'role', 'state', 'up', 'replicas', 'leads', 'zone', 'peer']
  const rows = report.nodes.map((node) => [
    node.name,
    node.index,
    node.role ?? 'data',
    node.state,
    node.up,
    ofPreferred(node.actual.replicas, node.preferred.replicas, node.catchingUp),
    ofPreferred(node.actual.leads, node.preferred.leads, 0),
    node.zone === '' ? '–' : node.zone,
    node.peer,
    ...(isTerminal ? [drawn(node)] : []),
  ])
  const files = lackedFiles(report)
  return `${table(isTerminal ? [...head, ''] : head, rows)}\n\ntable version ${report.tableVersion}; ${progressText(report)}${files === '' ? '' : `; ${files}`}`
}

/** `moving` counts partitions without a leader, too. But those go nowhere until they have one. */
export function progressText(report: NodesReport): string {
  const { moving } = report
  if (moving === 0) return 'everything is where the table wants it'
  const unled = unledPartitions(report)
  return [
    ...(unled > 0 ? [`${unled} partitions have no known leader (flotilla doctor)`] : []),
    ...(moving > unled ? [`${moving - Math.max(unled, 0)} partitions are on their way`] : []),
  ].join('; ')
}

/**
 * For example `12` if the node holds what it should, else `7/12`, and `+3` for those that it is
 * copying.
 */
function ofPreferred(actual: number, preferred: number, catchingUp: number): string {
  const counts = actual === preferred ? `${actual}` : `${actual}/${preferred}`
  return catchingUp === 0 ? counts : `${counts} +${catchingUp}`
}

/** How far a node has got with what it should hold. For a draining node that is not known. */
function drawn({ actual, preferred }: MemberProgress): string {
  const most = Math.max(actual.replicas, preferred.replicas)
  return most === 0 ? '' : bar(Math.min(actual.replicas, preferred.replicas), most)
}
