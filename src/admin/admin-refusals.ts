import type { ErrorCode } from '../errors.ts'
import type { MetaRefusal } from '../meta/command.ts'
import type { MetaFailure } from '../meta/meta-group.ts'
import { isExternalId } from '../session/external-ids.ts'

/** Why an administrator's request changed nothing, or why nobody knows whether it did. */
export type AdminRefusal =
  | MetaRefusal
  | MetaFailure
  | 'bad-validity'
  | 'disk-full'
  | 'secret-spreads'
  | 'secret-of-minority'
  | 'old-program'
  | 'bad-uses'
  | 'too-many-invitations'
  | 'no-such-invitation'
  | 'too-many-apps'
  | 'no-such-app'
  | 'no-such-user'
  | 'no-such-topic'
  | 'no-such-file'
  | 'files-unanswered'
  | 'no-member'
  | 'no-login'
  | 'is-anonymous'
  | 'bad-login'
  | 'login-taken'
  | 'is-there'
  | 'was-erased'
  | 'made-anew'
  | 'internal'
  | 'login-used'
  | 'reset-meanwhile'
  | 'external-id-used'
  | 'profile-runs'
  | 'bad-request'
  | 'too-many-joins'
  | 'not-started'
  | 'not-allowed'
  | 'backup-failed'
  | 'backup-not-now'

export interface AdminRefusalRow {
  /** HTTP status. */
  readonly status: number
  /** True if the same request may succeed soon without anybody doing anything. */
  readonly passing: boolean
  /** What is wrong, and the cure. `what` is the node, token or address in question. */
  says(what: string): string
}

const asRecorded =
  'It may have been carried out all the same. Look with flotilla nodes or token list; to ask again is harmless'

/** The one table of refusals. docs/operating/changing-the-cluster.md explains them to operators. */
export const adminRefusals: Readonly<Record<AdminRefusal, AdminRefusalRow>> = {
  'not-bootstrapped': {
    status: 503,
    passing: true,
    says: () => 'the cluster has not begun yet. A majority of its founders must run first',
  },
  'already-bootstrapped': { status: 409, passing: false, says: () => 'the cluster has begun' },
  'bad-name': {
    status: 400,
    passing: false,
    says: (what) =>
      `${what} is no name for a node. Use small letters, digits and dashes, 32 at most`,
  },
  'bad-address': {
    status: 400,
    passing: false,
    says: (what) =>
      `an address of ${what} is not host:port with a port from 1 to 65535. Correct it`,
  },
  'name-taken': {
    status: 409,
    passing: false,
    says: (what) =>
      `another member is called ${what}. Choose another --name; if it is this machine's earlier life, remove that first: flotilla nodes remove ${what} --dead`,
  },
  'address-taken': {
    status: 409,
    passing: false,
    says: (what) =>
      `another member has the peer address of ${what}. Choose another with --peer; if that member is dead, remove it first: flotilla nodes remove OLD-NODE --dead`,
  },
  'indexes-used-up': {
    status: 409,
    passing: false,
    says: () =>
      'all 1,023 node indexes were granted, and none is ever granted twice. The cluster can take no new node: back it up, and restore that into a new one (docs/operating/backup.md)',
  },
  'token-unknown': {
    status: 403,
    passing: false,
    says: () =>
      'the cluster does not know this token: it was revoked, is from before a change of the secret, or belongs to another cluster. Make one with: flotilla token new',
  },
  'token-expired': {
    status: 403,
    passing: false,
    says: () => 'the token has expired. Make a new one with: flotilla token new',
  },
  'too-many-tokens': {
    status: 409,
    passing: false,
    says: () =>
      'too many tokens are valid. Revoke one (flotilla token list, token revoke ID); one token lets in any number of nodes',
  },
  'bad-uses': {
    status: 400,
    passing: false,
    says: () => 'an invitation is for 1 to 1,000 accounts. Say so with --uses',
  },
  'too-many-invitations': {
    status: 409,
    passing: false,
    says: () => '1,024 invitations are open. Revoke some with: flotilla invite revoke ID',
  },
  'no-such-invitation': {
    status: 404,
    passing: false,
    says: (what) => `there is no open invitation ${what}. See flotilla invite list`,
  },
  'too-many-apps': {
    status: 409,
    passing: false,
    says: () => 'there are 1,024 app keys. Revoke some with: flotilla app revoke ID',
  },
  'no-such-app': {
    status: 404,
    passing: false,
    says: (what) => `there is no app key ${what}. See flotilla app list`,
  },
  'no-such-user': {
    status: 404,
    passing: false,
    says: (what) =>
      `there is no user ${what}, or the account was deleted. Name them by id, login or a whole tag; see flotilla users find${isExternalId(what) ? '. POST /v1/users of the API makes one (docs/api.md)' : ''}`,
  },
  'no-such-topic': {
    status: 404,
    passing: false,
    says: (what) =>
      `there is no topic ${what}, or not this message in it. Look with flotilla topic find`,
  },
  'no-such-file': {
    status: 404,
    passing: false,
    says: (what) =>
      `there is no file ${what}, or it is removed already. Look with flotilla file list USER`,
  },
  'files-unanswered': {
    status: 503,
    passing: true,
    says: () =>
      'a partition has no leader, or one of 0.3.8 or before, which cannot list or delete files. See flotilla doctor, or upgrade all nodes',
  },
  'no-member': {
    status: 409,
    passing: false,
    says: (what) =>
      `${what} cannot own this group: they are no full member of it, or suspended. Let them join first`,
  },
  'no-login': {
    status: 409,
    passing: false,
    says: (what) => `${what} has no login name, and so no password`,
  },
  'is-anonymous': {
    status: 409,
    passing: false,
    says: (what) =>
      `${what} is anonymous, and would be locked out by another level. To make an administrator: flotilla admin create LOGIN`,
  },
  'bad-login': {
    status: 400,
    passing: false,
    says: (what) =>
      `${what} is no login name. Use 2 to 32 letters and digits, with _ and . inside. The letters are of one script, in their usual form, and do not make the id of a user`,
  },
  'login-taken': {
    status: 409,
    passing: false,
    says: (what) =>
      `somebody else is called ${what}. To make that account an administrator: flotilla admin grant ${what}`,
  },
  'is-there': {
    status: 409,
    passing: false,
    says: (what) =>
      `${what} is there, and only what was deleted can be brought back. To look up what it had: flotilla backup show`,
  },
  'was-erased': {
    status: 409,
    passing: false,
    says: (what) => `${what} was erased, and no backup brings them back. They may sign up anew`,
  },
  'made-anew': {
    status: 409,
    passing: false,
    says: (what) =>
      `${what} has lost restored messages during its restore: somebody has discarded them, or has made and deleted the topic. If you want it back, restore it again`,
  },
  internal: {
    status: 500,
    passing: false,
    says: (what) =>
      `the node that leads has failed on ${what}, and its log says why. If that is "a row cannot be parsed", a topic or user can be deleted (flotilla topic delete, users delete) and then restored from a backup (flotilla backup restore with --topic or --user). Read docs/operating/running.md first`,
  },
  'login-used': {
    status: 409,
    passing: false,
    says: (what) =>
      `the login name ${what} belongs to somebody else, and is free only when they have taken another one; flotilla users find ${what} says who it is`,
  },
  'reset-meanwhile': {
    status: 409,
    passing: false,
    says: () =>
      'somebody else has reset this password at the same time, and theirs holds; repeat this if yours should',
  },
  'external-id-used': {
    status: 409,
    passing: false,
    says: (what) =>
      `${what} has another account now. To bring back the old one, delete that first: flotilla users delete ${what}`,
  },
  'no-such-member': {
    status: 404,
    passing: false,
    says: (what) => `no member is called ${what}. flotilla nodes lists them`,
  },
  'wiped-disk': {
    status: 409,
    passing: false,
    says: (what) =>
      `the disk of ${what} is not the one that the cluster knows. Remove the member (flotilla nodes remove ${what} --dead) and join again with a token`,
  },
  conflict: {
    status: 409,
    passing: false,
    says: (what) =>
      `somebody else changed ${what} at the same moment, and was first. Look how it is now (flotilla nodes, flotilla secret status), and ask again if you still want it`,
  },
  'bad-transition': {
    status: 409,
    passing: false,
    says: (what) =>
      `${what} is not in a state from which that is possible. One that still joins can only be removed. Any other is drained first: flotilla nodes drain ${what}`,
  },
  'last-member': {
    status: 409,
    passing: false,
    says: (what) =>
      `${what} is the last active member: nobody would be left to hold anything. Let another node join first`,
  },
  'still-holds': {
    status: 409,
    passing: true,
    says: (what) =>
      `${what} still holds partitions, or copies of their files. Wait until it holds none (flotilla nodes); if it will not come back: flotilla nodes remove ${what} --dead`,
  },
  endangers: {
    status: 409,
    passing: true,
    says: (what) =>
      `without ${what} some partitions would have no majority, or nobody leads them now, or their voters are changing. If this lasts, bring the other nodes up (flotilla nodes, flotilla ring); if too many are gone for good: docs/operating/lost-majority.md`,
  },
  'endangers-files': {
    status: 409,
    passing: true,
    says: (what) =>
      `no other node is known to have all files that ${what} may have. Wait until the others have checked theirs (flotilla nodes). If this lasts, start ${what} again; if it is gone for good: flotilla nodes remove ${what} --dead --lose-files`,
  },
  'too-few-copies': {
    status: 409,
    passing: false,
    says: (what) =>
      `an earlier removal still moves data, and without ${what} there would be fewer copies than this cluster keeps. Let another node join first (flotilla token new), or wait until everything is where it should be (flotilla nodes) and ask again if you still want it. If ${what} is dead: flotilla nodes remove ${what} --dead`,
  },
  'bad-table': { status: 409, passing: false, says: () => 'the partition table is not possible' },
  'bad-version': {
    status: 409,
    passing: false,
    says: () => 'the format of the cluster can only be raised',
  },
  'no-owner': {
    status: 503,
    passing: true,
    says: () =>
      'nobody leads the cluster or serves the partition in question, as far as this node knows. A majority of the nodes must run and reach each other, and a restore must be finished; flotilla doctor says what is missing',
  },
  'not-owner': {
    status: 503,
    passing: true,
    says: () => 'the lead has moved to another node just now. Ask again',
  },
  'queue-full': {
    status: 503,
    passing: true,
    says: () => 'too many changes are under way. Ask again later',
  },
  'term-changed': {
    status: 504,
    passing: true,
    says: () => `the lead moved before the change was recorded. ${asRecorded}`,
  },
  'no-answer': {
    status: 504,
    passing: true,
    says: () => `no answer came from the node that leads. ${asRecorded}`,
  },
  'bad-validity': {
    status: 400,
    passing: false,
    says: () => 'a token is valid for 1 second to 30 days, an invitation for 1 minute to 366 days',
  },
  'backup-not-now': {
    status: 503,
    passing: true,
    says: (what) => `the backup or restore cannot go on now: ${what}`,
  },
  'backup-failed': {
    status: 409,
    passing: false,
    says: (what) => `the backup or restore has ended: ${what}`,
  },
  'disk-full': {
    status: 507,
    passing: false,
    says: () =>
      'the disks of the cluster are full, and nothing that grows is taken. Make space; flotilla status says where',
  },
  'secret-spreads': {
    status: 409,
    passing: true,
    says: (what) =>
      `${what} does not have the present secret yet. If somebody has just changed it, that takes a second or two: flotilla secret status. If ${what} is down, start it; if it will not come back: flotilla nodes remove ${what} --dead. If you cannot wait, shut it out first: flotilla secret end`,
  },
  'secret-of-minority': {
    status: 409,
    passing: true,
    says: (what) =>
      `that would leave out ${what}, and so a majority. Start the nodes that are down: they get the newest secret by themselves. Those that stay away: flotilla nodes remove NODE --dead`,
  },
  'old-program': {
    status: 409,
    passing: false,
    says: (what) => `${what} runs a version that cannot do this. Upgrade it first`,
  },
  'bad-request': {
    status: 400,
    passing: false,
    says: (what) => `the request is malformed: ${what}`,
  },
  'profile-runs': {
    status: 409,
    passing: true,
    says: () => 'somebody else takes a profile of this node. Ask again when that has ended',
  },
  'too-many-joins': {
    status: 429,
    passing: true,
    says: () => 'too many nodes ask to join. Ask again in a second',
  },
  'not-started': {
    status: 503,
    passing: true,
    says: () => 'this node is still starting. Ask again',
  },
  'not-allowed': {
    status: 401,
    passing: false,
    says: () =>
      'the admin token of this cluster is needed. Say --secret-file or --admin-token, or set FLOTILLA_ADMIN_TOKEN',
  },
}

export function isAdminRefusal(code: unknown): code is AdminRefusal {
  return typeof code === 'string' && Object.hasOwn(adminRefusals, code)
}

/** For a request to users or topics that was not answered. `why`: as the edge says it. `what`: who was asked. */
export function refusalOfUnanswered(why: ErrorCode, what: string): ReturnType<typeof refusalOf> {
  if (why === 'internal') return refusalOf(why, what)
  const isNamed = why === 'queue-full' || why === 'no-owner' || why === 'disk-full'
  return refusalOf(isNamed ? why : 'no-answer')
}

/** The answer to a request that is refused. `what`: the thing in question. */
export function refusalOf(
  error: AdminRefusal,
  what = '',
): { readonly ok: false; readonly error: AdminRefusal; readonly says: string } {
  return { ok: false, error, says: adminRefusals[error].says(what) }
}
