import type { ChatLimits } from '../chat/entity.ts'
import type { FileLimits } from '../files/upload.ts'
import { defaultGroupOptions } from '../group/group-options.ts'
import type { GroupOptions } from '../group/group-options.ts'
import type { MetaState } from '../meta/meta-state.ts'
import { seedState } from '../meta/seed.ts'
import type { PeerSettings } from '../peer/peer-settings.ts'
import { readKnownMembers } from '../placement/known-members.ts'
import { defaultSessionOptions, maxTagLength, minTagLength } from '../session/session-options.ts'
import type { SessionOptions } from '../session/session-options.ts'
import type { LevelStoreOptions } from '../store/level-options.ts'
import type { SegmentedLogOptions } from '../store/log-options.ts'
import type { NodeConfig } from '../config/config.ts'
import type { NodeDeps } from './running-node.ts'
import { readTurnSecret } from './settings-files.ts'

/*
 * Translates the option table into the options of each room. Only this file knows both.
 */

/** The state that a cluster of this configuration begins with. Null if it has begun already. */
export function seedOf(config: NodeConfig, clusterId: string): MetaState | null {
  if (config.joined !== null || readKnownMembers(config.self.data) !== null) return null
  const { partitions, replicationFactor, virtualNodes } = config.cluster
  return seedState({
    clusterId,
    members: config.nodes.map(({ name, peer, client, zone }) => ({
      name,
      address: peer,
      clientAddress: client,
      zone: zone ?? '',
    })),
    partitions,
    replicationFactor,
    vnodes: virtualNodes,
  })
}

export function logOptions(
  { options, self }: NodeConfig,
  deps: NodeDeps,
  onFatal: (error: Error) => void,
): SegmentedLogOptions {
  return {
    onFatal,
    hasBegun: readKnownMembers(self.data) !== null,
    metrics: deps.metrics,
    space: deps.space,
    timers: deps.timers,
    segmentBytes: options['log-segment-bytes'],
    memoryBytes: deps.shares.logBytes,
  }
}

export function storeOptions(
  { options }: NodeConfig,
  { metrics, timers, space, shares }: NodeDeps,
  onFatal: (error: Error) => void,
): LevelStoreOptions {
  const upgrade = options['upgrade-store']
  return { onFatal, metrics, timers, space, openFiles: shares.storeFiles, upgrade }
}

/** So much of the log stays for a follower that lags, bytes, but 32 segments at least. */
const followerBytes = 2 * 1024 ** 3

export function raftOptions({ options }: NodeConfig, { shares }: NodeDeps): GroupOptions {
  const segments = Math.min(shares.logFiles, followerBytes / options['log-segment-bytes'])
  return {
    ...defaultGroupOptions,
    tickMs: options['tick-ms'],
    electionTick: options['election-ticks'],
    heartbeatTick: options['heartbeat-ticks'],
    compactEvery: options['compact-every-entries'],
    maxSegmentsForFollowers: Math.max(segments, defaultGroupOptions.maxSegmentsForFollowers),
    snapshotBytesPerSecond: options['move-bytes-per-second'],
  }
}

/** A leader should be answered within an election timeout. Half of that is left for jitter and busy nodes. */
export function peerSettings({ options }: NodeConfig, { shares }: NodeDeps): Partial<PeerSettings> {
  const electionMs = options['tick-ms'] * options['election-ticks']
  return { maxUnproven: shares.unprovenPeers, slowRttMs: electionMs / 2 }
}

/** `entityBytes`: the memory for all topics and users. A topic cannot be opened in parts, so one must not need more. */
export function chatLimits({ options }: NodeConfig, entityBytes: number): ChatLimits {
  return {
    maxSubscriberCount: options['max-subscriber-count'],
    maxChannelReaders: options['max-channel-readers'],
    maxTagCount: options['max-tag-count'],
    minTagLength,
    maxTagLength,
    messageDeleteAgeS: options['message-delete-age-s'],
    p2pDelete: options['p2p-delete'],
    keepMessages: options['keep-messages-per-topic'],
    keepMessagesS: options['keep-messages-s'],
    reactions: options['allowed-reactions'],
    maxBytesAboutMessages: entityBytes,
    requiredCredentials: options['required-credentials'],
    callTimeoutS: options['ice-servers'].length === 0 ? 0 : options['call-timeout-s'],
  }
}

export function fileLimits({ options }: NodeConfig): FileLimits {
  return {
    maxFileBytes: options['max-file-size'],
    userQuotaBytes: options['file-quota-per-user'],
    clusterQuotaBytes: options['file-quota'],
    graceMs: options['file-grace-s'] * 1_000,
    takesStrangers: options['sign-up'] !== 'closed',
  }
}

export function sessionOptions(
  { options, cluster }: NodeConfig,
  { shares, version }: Pick<NodeDeps, 'shares' | 'version'>,
): SessionOptions {
  const isDevelopment = cluster.profile === 'development'
  const signUp = options['sign-up'] as SessionOptions['signUp'] | 'profile'
  const anonymous = options['anonymous-sign-up']
  const debugCode = options['debug-code']
  return {
    ...defaultSessionOptions,
    maxConnections: shares.connections,
    spareConnections: shares.spareConnections,
    maxMessageBytes: options['max-message-size'],
    handshakeMs: options['handshake-timeout-ms'],
    idleMs: options['idle-timeout-ms'],
    maxHeartbeatS: options['max-heartbeat-s'],
    queueFrames: options['session-queue-messages'],
    queueBytes: options['session-queue-bytes'],
    allQueuesBytes: shares.sendQueueBytes,
    allRequestsBytes: shares.requestBytes,
    tokenLifetimeS: options['token-lifetime-s'],
    upgradesPerAddress: options['rate-connections-per-address'],
    trustedProxies: options['trusted-proxies'],
    proxyProtocol: options['proxy-protocol'],
    requestsPerUser: options['rate-messages-per-user'],
    signUp: signUp !== 'profile' ? signUp : isDevelopment ? 'open' : 'invitation',
    anonymousSignUp: anonymous === 'yes' || (anonymous === 'development' && isDevelopment),
    openGroups: options['goim-listen'].length > 0,
    // Who measures the server switches off the limit for requests, and older versions know no other.
    storedMibPerUser: options['rate-messages-per-user'] === 0 ? 0 : options['rate-stored-per-user'],
    contactsPerUser: options['rate-contacts-per-user'],
    accountsPerAddress: options['rate-accounts-per-address'],
    countsAnonymousOnly: isDevelopment,
    maxSubscriberCount: options['max-subscriber-count'],
    maxTagCount: options['max-tag-count'],
    messageDeleteAgeS: options['message-delete-age-s'],
    keepMessages: options['keep-messages-per-topic'],
    keepMessagesS: options['keep-messages-s'],
    maxFileBytes: options['max-file-size'],
    reactions: options['allowed-reactions'],
    ice: {
      urls: options['ice-servers'],
      turnSecret: readTurnSecret(options['turn-secret']),
      lifetimeS: options['turn-credential-lifetime-s'],
    },
    callTimeoutS: options['call-timeout-s'],
    takesDevices: options.push !== '',
    requiredCredentials: options['required-credentials'],
    fixedCode: debugCode === 0 ? '' : String(debugCode).padStart(6, '0'),
    build: `flotilla:${version}`,
  }
}
