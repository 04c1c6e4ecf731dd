import type { OptionRow } from './option-row.ts'

/** Backups that the cluster takes by itself. */
export const backupOptions = {
  'backup-folder': {
    type: 'path',
    default: '',
    section: 'backup',
    isShared: true,
    says: 'The cluster backs itself up to this folder, which all nodes must see: a network share. Empty: only `flotilla backup create` makes backups.',
  },
  'backup-s3': {
    type: 'path',
    default: '',
    section: 'backup',
    isShared: true,
    says: 'Instead of a folder: JSON that names a bucket of an S3 server, as for file-s3.',
  },
  'backup-every-s': {
    type: 'number',
    unit: 's',
    default: 86_400,
    min: 60,
    max: 31_536_000,
    section: 'backup',
    isShared: true,
    says: 'A new backup is taken when the newest one is this old.',
  },
  'backup-keep': {
    type: 'number',
    unit: 'backups',
    default: 14,
    min: 1,
    max: 100_000,
    section: 'backup',
    isShared: true,
    says: 'So many of the newest backups are kept. Older ones are removed after each new one.',
  },
  'backup-key-file': {
    type: 'path',
    default: '',
    section: 'backup',
    isShared: true,
    says: 'Backups are encrypted with what this file holds (`flotilla key new --secret-file FILE`). Keep a copy where the cluster is not: without it the backups are lost. Empty: they are not encrypted.',
  },
} as const satisfies Record<string, OptionRow>
