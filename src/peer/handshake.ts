import { createHmac, timingSafeEqual } from 'node:crypto'
import { Packr } from 'msgpackr'
import { isNodeIndex, type NodeIndex } from '../ids/node-index.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import { isCount, isName } from '../wire/peer-frames.ts'
import { commonPeerVersion, isPeerVersion, minPeerVersion, peerVersion } from '../wire/versions.ts'
import type { BootId, PeerMembers, PeerAddress, PeerIdentity, PeerSelf } from './identity.ts'
import { isLogReach, witnessVersion, type LogReach, type WitnessedLog } from './witness.ts'

/**
 * Both sides prove who they are, and that they know the cluster secret, without showing it:
 *
 *     dialer                                                    acceptor
 *       hello      versions, cluster, who I am, whom I want, nonce, my disk  ──▶
 *       ◀──  challenge   version, who I am, nonce, my disk, HMAC over all of it
 *       proof      HMAC over all of it, how far your log had come  ──▶
 *       ◀──  welcome     (or refuse, with the reason, instead of any step)
 *
 * The HMACs (SHA-256) cover every field of hello and challenge and name the side that made them, so
 * nobody can replay, reflect or swap anything. A refusal carries one as well, because some refusals
 * make the other node stop. The acceptor proves itself before it judges the dialer: a node that has
 * lost its disk, and the list of members with it, must hear from them that it has.
 */
export type HandshakeRefusal = keyof typeof handshakeRefusals

export const handshakeRefusals = {
  malformed: 'it does not speak the peer protocol',
  deadline: 'it did not finish the handshake in time',
  'other-version': 'no version of the peer protocol in common',
  'other-cluster': 'it belongs to another cluster',
  'unknown-member': 'its index and name are not in the member list',
  'own-index': 'it uses the index of this node',
  'other-target': 'the node that answered is not the one that was dialled',
  'bad-proof': 'the cluster secrets differ',
  'stale-boot': 'a later start of the same node has been seen',
  removed: 'it was removed from the cluster',
  'wiped-disk': 'its data folder is not the one that this member had: it was emptied or replaced',
  'old-copy': 'its data folder is an older copy: the cluster has seen a later start of it',
  'lost-writes': 'its log had come further than it is now',
  busy: 'too many bulk streams from this node are open',
} as const

/**
 * Refusals after which a node cannot go on: no later attempt would get another answer. They need a
 * proof.
 */
export type Expulsion = Extract<HandshakeRefusal, 'removed' | 'wiped-disk' | 'old-copy'>

export function isExpulsion(refusal: HandshakeRefusal): refusal is Expulsion {
  return refusal === 'removed' || refusal === 'wiped-disk' || refusal === 'old-copy'
}

export const purposes = { link: 0, bulk: 1 } as const
export type Purpose = keyof typeof purposes

export interface HandshakeDeps {
  readonly self: PeerSelf
  /** Keys that prove a member, newest first. While a secret is being changed there are several. */
  readonly secrets: () => readonly Uint8Array[]
  readonly members: () => PeerMembers
  /** True for a node that was a member and was removed. */
  readonly isRemoved: (index: NodeIndex) => boolean
  /** True for an index that was not yet granted when this node last heard of the members. */
  readonly mayHaveJoined: (index: NodeIndex) => boolean
  /** The largest boot id that a node has proved to have. 0: none. */
  readonly newestBoot: (index: NodeIndex) => BootId
  /** Missing: nobody hears how far the log of this node has come. */
  readonly log?: WitnessedLog | undefined
}

/** What to do after a message: send something, believe who the peer is, or give up. */
export interface HandshakeStep {
  readonly send: PeerMessage | null
  /** Set once: the peer has proved who it is, and both sides know that. */
  readonly peer: PeerIdentity | null
  readonly refusal: HandshakeRefusal | null
  /** True if the other side refused, so there is nothing to send to it. */
  readonly byPeer: boolean
  /** True if that refusal came from a node that knows the secret and was meant for this node. */
  readonly proven: boolean
}

export const nonceBytes = 32
const macBytes = 32
/** HMACs in one proof. More secrets than this are never accepted at a time. */
const maxProofs = 8

/** The side that connects. It wants one particular node. */
export class DialerHandshake {
  /** Of the peer protocol: the one that both have agreed on, once the peer is believed. */
  version = minPeerVersion
  /** What this node has last heard of the log of the target. Set it before the challenge comes. */
  witnessed: LogReach | null = null
  readonly #context: HandshakeDeps
  readonly #target: NodeIndex
  readonly #hello: PeerMessage
  #received: readonly unknown[] = []
  #acceptor: PeerIdentity | null = null

  constructor(context: HandshakeDeps, target: NodeIndex, purpose: Purpose, nonce: Buffer) {
    const { self } = context
    this.#context = context
    this.#target = target
    this.#hello = [
      peerKinds.hello,
      minPeerVersion,
      peerVersion,
      self.clusterId,
      self.index,
      self.name,
      self.bootId,
      target,
      purposes[purpose],
      nonce,
      self.incarnation,
      self.previousBoot,
    ]
  }

  hello(): PeerMessage {
    return this.#hello
  }

  receive(message: PeerMessage): HandshakeStep {
    const secrets = this.#context.secrets()
    if (message[0] === peerKinds.refuse) {
      return refusedBy(message, (reason) =>
        prove(secrets, 'acceptor refuses', this.#hello, [...this.#received, reason]),
      )
    }
    if (this.#acceptor === null) return this.#challenge(message)
    if (message[0] !== peerKinds.welcome) return refuse('malformed')
    return believed(this.#acceptor, null)
  }

  #challenge(message: PeerMessage): HandshakeStep {
    const [kind, version, index, name, bootId, nonce, incarnation, previousBoot, proof] = message
    if (kind !== peerKinds.challenge || message.length !== 9) return refuse('malformed')
    if (!isIdentity(index, name, bootId) || !isNonce(nonce)) return refuse('malformed')
    if (!isDisk(incarnation, previousBoot)) return refuse('malformed')
    if (!isPeerVersion(version)) return refuse('other-version')
    const challenge = message.slice(0, 8)
    this.#received = challenge
    const { members, newestBoot } = this.#context
    const secrets = this.#context.secrets()
    if (!isProof(proof, prove(secrets, 'acceptor', this.#hello, challenge)))
      return refuse('bad-proof')
    if (index !== this.#target) return refuse('other-target')
    const member = members().get(index as NodeIndex)
    if (member === undefined || member.name !== name) return refuse('other-target')
    const fault = diskFault(member, bootId as BootId, incarnation as string, previousBoot as BootId)
    if (fault !== null) return this.#expel(fault)
    if (isStale(member, bootId as BootId, newestBoot(index as NodeIndex))) {
      return refuse('stale-boot')
    }
    this.version = version
    this.#acceptor = { index: index as NodeIndex, name: name as string, bootId: bootId as BootId }
    const heard = version >= witnessVersion && this.witnessed !== null ? [this.witnessed] : []
    const mac = prove(secrets, 'dialer', this.#hello, [...challenge, ...heard])
    const answer: PeerMessage = [peerKinds.proof, mac, ...heard]
    return { send: answer, peer: null, refusal: null, byPeer: false, proven: false }
  }

  #expel(reason: Expulsion): HandshakeStep {
    const secrets = this.#context.secrets()
    const proof = prove(secrets, 'dialer refuses', this.#hello, [...this.#received, reason])
    return refuse(reason, proof)
  }
}

/** The side that accepts the connection. */
export class AcceptorHandshake {
  /** What the dialer wants, once its hello was accepted. */
  purpose: Purpose = 'link'
  readonly #context: HandshakeDeps
  readonly #nonce: Buffer
  #hello: PeerMessage | null = null
  #challenge: PeerMessage | null = null

  constructor(context: HandshakeDeps, nonce: Buffer) {
    this.#context = context
    this.#nonce = nonce
  }

  receive(message: PeerMessage): HandshakeStep {
    if (message[0] === peerKinds.refuse) return this.#refused(message)
    return this.#hello === null ? this.#answer(message) : this.#check(message)
  }

  #refused(message: PeerMessage): HandshakeStep {
    const { secrets, self, members } = this.#context
    const hello = this.#hello ?? []
    const step = refusedBy(message, (reason) =>
      prove(secrets(), 'dialer refuses', hello, [...(this.#challenge ?? []), reason]),
    )
    const isStranger =
      step.refusal === 'wiped-disk' && isFoundedApart(self, members(), hello[4] as NodeIndex)
    return isStranger ? { ...step, refusal: 'other-cluster' } : step
  }

  #answer(message: PeerMessage): HandshakeStep {
    const [kind, min, max, clusterId, index, name, bootId, target, purpose, nonce] = message
    const [incarnation, previousBoot] = message.slice(10)
    const { self, secrets } = this.#context
    if (kind !== peerKinds.hello || message.length !== 12) return refuse('malformed')
    if (!isCount(min) || !isCount(max) || !isNonce(nonce)) return refuse('malformed')
    if (purpose !== purposes.link && purpose !== purposes.bulk) return refuse('malformed')
    const version = commonPeerVersion({ min, max })
    if (version === 0) return refuse('other-version')
    if (clusterId !== self.clusterId) return refuse('other-cluster')
    if (target !== self.index) return refuse('other-target')
    if (!isIdentity(index, name, bootId)) return refuse('malformed')
    if (!isDisk(incarnation, previousBoot)) return refuse('malformed')
    if (index === self.index) return refuse('own-index')
    this.purpose = purpose === purposes.bulk ? 'bulk' : 'link'
    this.#hello = message
    const challenge = [
      peerKinds.challenge,
      version,
      self.index,
      self.name,
      self.bootId,
      this.#nonce,
      self.incarnation,
      self.previousBoot,
    ] as const
    this.#challenge = challenge
    const proof = prove(secrets(), 'acceptor', message, challenge)
    return { send: [...challenge, proof], peer: null, refusal: null, byPeer: false, proven: false }
  }

  /**
   * The proof covers the nonces of both sides. A stranger who overhears it can do nothing with it.
   */
  #expel(reason: Expulsion): HandshakeStep {
    const challenge = [...(this.#challenge as PeerMessage), reason]
    const hello = this.#hello as PeerMessage
    return refuse(reason, prove(this.#context.secrets(), 'acceptor refuses', hello, challenge))
  }

  #check(message: PeerMessage): HandshakeStep {
    const [kind, proof, ...heard] = message
    const hello = this.#hello as PeerMessage
    const { secrets, members, isRemoved, mayHaveJoined, newestBoot, log } = this.#context
    if (kind !== peerKinds.proof || heard.length > 1) return refuse('malformed')
    if (!heard.every(isLogReach)) return refuse('malformed')
    const challenge = this.#challenge as PeerMessage
    const expected = prove(secrets(), 'dialer', hello, [...challenge, ...heard])
    if (!isProof(proof, expected)) return refuse('bad-proof')
    const index = hello[4] as NodeIndex
    const bootId = hello[6] as BootId
    const [incarnation, previousBoot] = hello.slice(10) as [string, BootId]
    // This check comes so late because a hello without a proof must not be able to stop anybody.
    if (isRemoved(index)) return this.#expel('removed')
    const member = members().get(index)
    const isMember = member === undefined ? mayHaveJoined(index) : member.name === hello[5]
    if (!isMember) return refuse('unknown-member')
    const fault = diskFault(member, bootId, incarnation, previousBoot)
    if (fault !== null) return this.#expel(fault)
    if (isStale(member, bootId, newestBoot(index))) return refuse('stale-boot')
    const peer: PeerIdentity = { index, name: hello[5] as string, bootId }
    const [had] = heard
    if (had !== undefined && log?.lacks(had) === true) {
      log.lost(had, peer.name)
      return refuse('lost-writes')
    }
    return believed(peer, [peerKinds.welcome])
  }
}

/** The message that tells the other side why it is refused. */
export function refusalMessage(reason: HandshakeRefusal, proof?: Buffer): PeerMessage {
  return proof === undefined ? [peerKinds.refuse, reason] : [peerKinds.refuse, reason, proof]
}

/** An HMAC for each secret, because this side does not know which one the other has. */
function prove(
  secrets: readonly Uint8Array[],
  side: 'dialer' | 'acceptor' | 'dialer refuses' | 'acceptor refuses',
  hello: readonly unknown[],
  challenge: readonly unknown[],
): Buffer {
  const transcript = packr.pack(['flotilla peer handshake 1', side, hello, challenge])
  return Buffer.concat(secrets.map((it) => createHmac('sha256', it).update(transcript).digest()))
}

function isProof(given: unknown, expected: Buffer): boolean {
  if (!(given instanceof Uint8Array) || given.length > maxProofs * macBytes) return false
  const wanted = macsOf(expected)
  return macsOf(given).some((mac) => wanted.some((it) => timingSafeEqual(mac, it)))
}

function macsOf(proof: Uint8Array): Uint8Array[] {
  const count = Math.floor(proof.length / macBytes)
  return Array.from({ length: count }, (_, i) => proof.subarray(i * macBytes, (i + 1) * macBytes))
}

function isNonce(value: unknown): value is Buffer {
  return value instanceof Uint8Array && value.length === nonceBytes
}

function isIdentity(index: unknown, name: unknown, bootId: unknown): boolean {
  return isNodeIndex(index) && isName(name, 64) && isCount(bootId)
}

/** True for 32 hex digits, or '' from a node that has none. */
function isDisk(incarnation: unknown, previousBoot: unknown): boolean {
  const isHex = typeof incarnation === 'string' && /^(?:[0-9a-f]{32})?$/.test(incarnation)
  return isHex && isCount(previousBoot)
}

/**
 * Compares the disk of a node with what the cluster knows about it. If the data folder was put back
 * from a copy, it has missed starts that the cluster has seen, and the node has forgotten what it
 * promised since the copy.
 */
function diskFault(
  member: PeerAddress | undefined,
  bootId: BootId,
  incarnation: string,
  previousBoot: BootId,
): Expulsion | null {
  const known = member?.incarnation ?? ''
  if (known !== '' && incarnation !== known) return 'wiped-disk'
  const knownBoot = member?.bootId ?? 0
  return bootId > knownBoot && previousBoot < knownBoot ? 'old-copy' : null
}

/**
 * True if a node that does not know this disk must be of another cluster with the same id: one that was founded from the same
 * file, as for a restore. A cluster records the disk of a member once, so here none can know another one. That proves nothing if
 * this node is alone, or if `peer` is a founder that was never seen: then founders who lost their disks may have begun anew.
 */
function isFoundedApart(self: PeerSelf, members: PeerMembers, peer: NodeIndex): boolean {
  const recorded = [...members.values()].filter(({ incarnation = '' }) => incarnation !== '')
  const isOwnRecorded = members.get(self.index)?.incarnation === self.incarnation
  return isOwnRecorded && recorded.length > 1 && members.get(peer)?.incarnation !== ''
}

function isStale(member: PeerAddress | undefined, bootId: BootId, newestSeen: BootId): boolean {
  return bootId < newestSeen || bootId < (member?.bootId ?? 0)
}

function believed(peer: PeerIdentity, send: PeerMessage | null): HandshakeStep {
  return { send, peer, refusal: null, byPeer: false, proven: false }
}

function refuse(refusal: HandshakeRefusal, proof?: Buffer): HandshakeStep {
  const send = refusalMessage(refusal, proof)
  return { send, peer: null, refusal, byPeer: false, proven: false }
}

function refusedBy(
  message: PeerMessage,
  proofOf: (reason: HandshakeRefusal) => Buffer,
): HandshakeStep {
  const [, reason, proof] = message
  const isKnown = typeof reason === 'string' && Object.hasOwn(handshakeRefusals, reason)
  const refusal = isKnown ? (reason as HandshakeRefusal) : 'malformed'
  const proven = isKnown && isProof(proof, proofOf(refusal))
  return { send: null, peer: null, refusal, byPeer: true, proven }
}

const packr = new Packr({ useRecords: false })
