import { MESSAGE_BYTES_LIMIT } from '@cashe/codec';
import type { Logger, Scheduler } from '@cashe/host';
import type { FileShare } from '../net/file-share.js';
import { type ConnectionLimits, defaultConnectionLimits } from '../net/limits.js';
import { defaultTrafficLimits, type TrafficLimits } from '../net/traffic-guard.js';
import type { LocalIdentity } from './hello.js';
import type { PeerMaterial } from './peer-tls.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/** Size limits and timeouts of the peer transport. */
export interface TransportLimits extends ConnectionLimits {
  /** The maximum size of one gRPC message. */
  readonly messageBytesMax: number;
  /** AppendEntries bytes queued per peer. Further messages are dropped and reported to Raft. */
  readonly peerQueueBytesMax: number;
  /** Heartbeat and response bytes queued per peer, in a separate priority queue. */
  readonly peerUrgentBytesMax: number;
  /** The target frame size. Small frames let heartbeats through between batches of entries. */
  readonly frameBytesTarget: number;
  /** Unsent bytes allowed inside the stream, where heartbeats can no longer overtake them. */
  readonly writeAheadBytesMax: number;
  /** Unsent frames allowed inside the stream. Must stay below the gRPC stream's `highWaterMark`. */
  readonly writeAheadFramesMax: number;
  /** Limits on the memory that incoming streams can use, per connection and in total. */
  readonly traffic: TrafficLimits;
  /** The HTTP/2 receive window, for each stream and for each connection. */
  readonly windowBytes: number;
  readonly connectTimeoutMs: number;
  readonly probeTimeoutMs: number;
  readonly reconnectDelayMsMin: number;
  readonly reconnectDelayMsMax: number;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  /** A new stream must send its hello within this time. */
  readonly helloTimeoutMs: number;
  readonly incomingStreamsMax: number;
  readonly callsPerConnectionMax: number;
  /** A connection with no active calls is closed after this time. */
  readonly connectionIdleMs: number;
  /** How often a node has a peer open a new connection to it, as a check. */
  readonly dialBackMs: number;
  /**
   * How long an incoming vote request waits for the local replica's decision. A later vote is lost,
   * so this is far above the time that a slow disk needs to store it.
   */
  readonly voteTimeoutMs: number;
  readonly pendingVotesMax: number;
  readonly snapshotChunkBytesMax: number;
  readonly snapshotWriteAheadChunksMax: number;
  readonly snapshotsIncomingMax: number;
  readonly snapshotsOutgoingMax: number;
  /** The follower aborts a snapshot transfer after this long without a new chunk. */
  readonly snapshotIdleMsMax: number;
  /** The follower gives up a fully received snapshot after this long without progress. */
  readonly snapshotFinishMsMax: number;
  readonly forwardsInFlightMax: number;
  readonly forwardBytesMax: number;
  /** Unsent bytes of small responses per forwarding stream. Exceeding this ends the stream. */
  readonly forwardAnswerBytesMax: number;
  /** How long past the client's deadline a forwarding node still waits for the response. */
  readonly forwardGraceMs: number;
  /** The cap on the timeout of a request that another node forwards. */
  readonly forwardMsMax: number;
}

export const defaultTransportLimits: TransportLimits = {
  ...defaultConnectionLimits,
  connectionsMax: 1024,
  // Sized for the highest settings, because they can change while a connection is open.
  messageBytesMax: MESSAGE_BYTES_LIMIT,
  peerQueueBytesMax: 64 * MIB,
  peerUrgentBytesMax: MIB,
  frameBytesTarget: MIB,
  writeAheadBytesMax: MIB,
  writeAheadFramesMax: 8,
  traffic: defaultTrafficLimits,
  windowBytes: 4 * MIB,
  connectTimeoutMs: 2000,
  probeTimeoutMs: 1000,
  reconnectDelayMsMin: 50,
  reconnectDelayMsMax: 1000,
  keepaliveMs: 2000,
  keepaliveTimeoutMs: 3000,
  helloTimeoutMs: 5000,
  incomingStreamsMax: 256,
  callsPerConnectionMax: 1024,
  connectionIdleMs: 300_000,
  dialBackMs: 3000,
  voteTimeoutMs: 30_000,
  pendingVotesMax: 1024,
  snapshotChunkBytesMax: 256 * KIB,
  snapshotWriteAheadChunksMax: 4,
  snapshotsIncomingMax: 2,
  snapshotsOutgoingMax: 4,
  snapshotIdleMsMax: 10_000,
  snapshotFinishMsMax: 120_000,
  forwardsInFlightMax: 32_768,
  forwardBytesMax: 64 * MIB,
  forwardAnswerBytesMax: 64 * MIB,
  forwardGraceMs: 1000,
  // One day, the longest configurable deadline.
  forwardMsMax: 86_400_000,
};

export interface TransportOptions {
  readonly identity: LocalIdentity;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  /** The certificate for mutual TLS between peers, or undefined for plaintext. */
  readonly tls: PeerMaterial;
  readonly limits: TransportLimits;
  readonly files?: FileShare | undefined;
  /** Overrides of advertised peer addresses, as a map from node id to host:port. */
  readonly peerRoutes: ReadonlyMap<string, string>;
  /** Whether the node has announced a pause, so that its silence is no failure. */
  readonly isPaused?: (nodeId: string) => boolean;
  /** Returns a random number in [0, 1), for reconnect jitter. */
  readonly random: () => number;
}
