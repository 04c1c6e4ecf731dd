import type { OptionRow } from './option-row.ts'

const mib = 1024 * 1024

/** What programs outside the cluster hear. */
export const integrationOptions = {
  hooks: {
    type: 'path',
    default: '',
    section: 'integration',
    isShared: true,
    says: 'JSON that names a URL which hears of messages, members and accounts, and one that is asked before a message is stored (docs/integrating.md). Empty: there are none.',
  },
  push: {
    type: 'path',
    default: '',
    section: 'integration',
    isShared: true,
    says: 'JSON that says how notices reach the devices of people who are away: Web Push, FCM, a webhook (docs/operating/push.md). Empty: nobody gets any.',
  },
  'delivery-keep-bytes': {
    type: 'number',
    unit: 'bytes',
    default: 16 * mib,
    min: 64 * 1024,
    max: 1_024 * mib,
    section: 'integration',
    isShared: true,
    says: 'Events that a partition keeps for hooks and push, about 130 bytes each. Above: the oldest are dropped, and the hook is told how many.',
  },
  'delivery-keep-s': {
    type: 'number',
    unit: 's',
    default: 259_200,
    min: 60,
    max: 31_536_000,
    section: 'integration',
    isShared: true,
    says: 'How long events are kept for a hook that is away.',
  },
} as const satisfies Record<string, OptionRow>
