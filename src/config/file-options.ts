import type { OptionRow } from './option-row.ts'

const mib = 1024 * 1024

/** Pictures and other files that clients send. */
export const fileOptions = {
  'max-file-size': {
    type: 'number',
    unit: 'bytes',
    default: 100 * mib,
    min: 0,
    max: 65_536 * mib,
    section: 'files',
    says: 'Largest file that a client may upload. Above: refused with HTTP 413.',
  },
  'file-quota-per-user': {
    type: 'number',
    unit: 'bytes',
    default: 1_024 * mib,
    min: 0,
    max: 2 ** 50,
    section: 'files',
    says: 'What the files of one user may take. Above: uploads are refused with HTTP 422 until some are deleted. 0: no limit.',
  },
  'file-quota': {
    type: 'number',
    unit: 'bytes',
    default: 0,
    min: 0,
    max: 2 ** 50,
    section: 'files',
    says: 'What all files of the cluster may take, each counted once. Above: as for one user. 0: no limit.',
  },
  'file-grace-s': {
    type: 'number',
    unit: 's',
    default: 3_600,
    min: 1,
    max: 1_000_000_000,
    section: 'files',
    isShared: true,
    says: 'How long a file is kept that no message and no description names.',
  },
  'file-s3': {
    type: 'path',
    default: '',
    section: 'files',
    isShared: true,
    says: 'JSON that names a bucket of an S3 server, which keeps the files instead of the nodes, for the life of the cluster.',
  },
} as const satisfies Record<string, OptionRow>
