import type { NodeStatus } from '../../admin/facts.ts'
import { isMajority } from '../../majority.ts'
import type { Found, Said } from './examined.ts'
import { finding } from './finding.ts'
import type { Finding } from './finding.ts'

/** Profiles come first: a node that is left in development lets anybody in. */
export function otherOptions(found: readonly Found[]): Finding {
  const good = 'those that must be the same on every node are'
  if (new Set(found.flatMap(({ status }) => status.profile ?? [])).size > 1) {
    const own = ({ status: { profile } }: Said) => (profile ? `its profile is ${profile}` : '')
    return finding('options', 'bad', found, own, {
      good,
      cure: 'in development a node takes the stock API key, and anybody may sign up. Set "profile" in the cluster file, and on each node that has joined: flotilla config set --data DIR --profile production. Restart those that differ',
    })
  }
  return finding('options', 'care', found, ({ status }) => ownSettings(status, found), {
    good,
    cure: 'give all nodes the same cluster file, environment and files of settings, and restart those that differ one by one',
  })
}

/** What a node has, unless most nodes of its version have the same. Other versions may tell of other options. */
function ownSettings({ settings, node }: NodeStatus, found: readonly Said[]): string {
  if (settings === undefined) return ''
  const all = found.flatMap(({ status }) =>
    status.settings === undefined || status.node.version !== node.version ? [] : [status.settings],
  )
  const names = new Set(all.flatMap((one) => Object.keys(one)))
  return [...names]
    .flatMap((name) => {
      const values = all.map((one) => one[name] ?? 'not set')
      const own = settings[name] ?? 'not set'
      const usual = values.find((value) =>
        isMajority(values.filter((it) => it === value).length, values.length),
      )
      if (own === usual) return []
      return `${name} is ${own}${usual === undefined ? '' : ` (on most nodes: ${usual})`}`
    })
    .join(', ')
}
