/** The limits of pub/sub on one node. Users find them in docs/reference/redis-commands.md. */
import { CHANNEL_BYTES_MAX } from '@cashe/codec';

const KIB = 1024;
const MIB = 1024 * KIB;

export interface PubSubLimits {
  /** Maximum length of a channel or pattern. */
  readonly nameBytesMax: number;
  /** Maximum subscriptions to channels and shard channels, shared fairly among clients. */
  readonly subscriptionsMax: number;
  /**
   * Maximum pattern subscriptions, shared fairly among clients. It is low because a publishing node
   * matches each channel against the patterns of all nodes.
   */
  readonly patternsMax: number;
  /**
   * Maximum work to match a channel against one pattern (`patternStepsMax`) and against all
   * patterns (`matchStepsMax`), in steps of about 0.2 µs.
   */
  readonly patternStepsMax: number;
  readonly matchStepsMax: number;
  /** Messages queued for one peer. Further messages to that peer are dropped. */
  readonly peerBytesMax: number;
  /** Messages that wait for their turn on this node. Further messages are dropped. */
  readonly backlogBytesMax: number;
  /** The target size of a frame. */
  readonly frameBytes: number;
  /** Pub/sub yields to the event loop after this much work, in steps of about 0.2 µs. */
  readonly turnStepsMax: number;
  /** How long a subscription or message waits for a peer that is connected but does not respond. */
  readonly peerWaitMs: number;
  /** While a member's messages cannot arrive, gaps follow at intervals that grow between these. */
  readonly unheardMsMin: number;
  readonly unheardMsMax: number;
  /** The subscribers of patterns that could not be matched get at most one gap in this time. */
  readonly patternGapMs: number;
  readonly redialMs: number;
}

export const defaultPubSubLimits: PubSubLimits = {
  nameBytesMax: CHANNEL_BYTES_MAX,
  subscriptionsMax: 100_000,
  patternsMax: 16_384,
  patternStepsMax: 512,
  matchStepsMax: 50_000,
  peerBytesMax: 64 * MIB,
  backlogBytesMax: 64 * MIB,
  frameBytes: 256 * KIB,
  turnStepsMax: 10_000,
  peerWaitMs: 1000,
  unheardMsMin: 3000,
  unheardMsMax: 300_000,
  patternGapMs: 100,
  redialMs: 100,
};

/** The memory charged for a queued message or subscription in addition to its strings. */
export const ITEM_BYTES = 128;
