const KIB = 1024;
const MIB = 1024 * KIB;

export const KEY_BYTES_MAX: number = 16 * KIB;
/** The limit of role prefixes. Longer keys take slower paths. */
export const SHORT_KEY_BYTES_MAX: number = KIB;
/** The longest channel or pattern. It fits `__keyspace@15__:` plus a key. */
export const CHANNEL_BYTES_MAX: number = KEY_BYTES_MAX + 64;
export const VALUE_BYTES_MAX_MIN: number = KIB;
export const VALUE_BYTES_MAX_DEFAULT: number = 16 * MIB;
export const VALUE_BYTES_MAX_LIMIT: number = 64 * MIB;
/** The largest value that a stored log entry may hold without being cut into parts. */
export const WHOLE_VALUE_BYTES_MAX: number = 8 * MIB;
/** Strings of this size or more are patched in place. Part of the log format. */
export const EDITABLE_BYTES_MIN: number = 128 * KIB;
/** The default and the highest limit on a command's arguments, and on its reply and changes. */
export const PAYLOAD_BYTES_DEFAULT: number = 128 * MIB;
export const PAYLOAD_BYTES_LIMIT: number = 256 * MIB;
export const BATCH_OPS_MAX = 1024;
/** Maximum ops per log entry, which bounds the time that applying one entry takes. */
export const ENTRY_OPS_MAX = 8192;
/**
 * Maximum number of recently read keys that the leader lists in one log entry, so that every
 * replica can update its LRU order.
 */
export const RECENCY_HINTS_MAX = 1024;
/** Size of the random nonce at the end of a write batch. */
export const TAG_BYTES = 8;
/** Maximum of every uint64 in the protocol, including TTLs, so that it is exact in JavaScript. */
export const INTEGER_MAX: number = Number.MAX_SAFE_INTEGER;

/** Maximum invalidation tags per key. */
export const TAGS_MAX = 256;
/** Maximum UTF-8 size of an invalidation tag. */
export const TAG_NAME_BYTES_MAX: number = 4 * KIB;
/** Maximum size of all tags of a key. With the longest key, they fit PAYLOAD_SLACK_BYTES. */
export const KEY_TAGS_BYTES_MAX: number = 108 * KIB;
/** Most keys have at most this many tags, of at most this size, and take faster paths. */
export const FEW_TAGS_MAX = 8;
export const SHORT_TAG_BYTES_MAX = 256;
/** Bytes counted against the cache limit per (key, tag) pair. */
export const TAG_LINK_BYTES = 24;
/** Measured overhead per tag, excluding its name and links. */
export const TAG_OVERHEAD_BYTES = 150;

export const TRANSACTION_CONDITIONS_MAX = 128;
/** Maximum ops in each of a transaction's two branches. */
export const TRANSACTION_OPS_MAX = 128;
/**
 * Maximum total size of the values that a transaction returns. It is limited because the response
 * is cached to deduplicate retries.
 */
export const TRANSACTION_VALUE_BYTES_MAX: number = 256 * KIB;
/** Maximum ops per batch that return the previous value, so that the response fits one message. */
export const PREVIOUS_OPS_MAX = 4;
/** A scan page takes 1-2 ms, so a batch of 1,024 scans would block the event loop. */
export const SCANS_PER_BATCH_MAX = 4;

/** Default limit on a session's unacknowledged batches. */
export const SESSION_WINDOW_DEFAULT = 64;
export const SESSION_WINDOW_MAX = 1024;

export const NODE_ID_BYTES_MAX = 64;
export const CLIENT_NAME_BYTES_MAX = 64;
/** host:port, where a host name has at most 253 bytes. */
export const ADDRESS_BYTES_MAX = 259;
/** A principal is a certificate's URI SAN or a token's name. */
export const PRINCIPAL_BYTES_MAX = 512;

const OP_OVERHEAD_BYTES = 4 * KIB;
/**
 * A request or reply may exceed its configured limit by this much, so that framing, a routing key
 * and the keys of the largest values do not count against a round number.
 */
export const PAYLOAD_SLACK_BYTES: number = 128 * KIB;
const BATCH_OVERHEAD_BYTES = 4 * KIB;
/** Clients fill a batch up to this size. Only a batch of one op needs to be larger. */
export const BATCH_BYTES_TARGET: number = MIB + OP_OVERHEAD_BYTES + BATCH_OVERHEAD_BYTES;
const BATCH_BYTES_FLOOR = MIB;
/**
 * Space in a log entry for everything except one batch's ops: the header, the state digest and the
 * batch's metadata, which may include a principal and a rejection for each op.
 */
export const ENTRY_OVERHEAD_BYTES: number = 16 * KIB;
/** Every WAL has room for a log entry of this size. */
export const ENTRY_BYTES_FLOOR: number = 4 * MIB;
/** The bytes of an entry or a response that the replies and changes of commands may not use. */
const COMMAND_FRAMING_BYTES = 64 * KIB;
const BLOCK_OVERHEAD_BYTES = 64 * KIB;
const MESSAGE_OVERHEAD_BYTES = 64 * KIB;

/** The configured limits on one command, transaction or script. */
interface PayloadLimits {
  /** Its arguments. */
  readonly requestBytesMax: number;
  /** Its reply and its changes together. */
  readonly replyBytesMax: number;
}

export interface DerivedLimits {
  readonly valueBytesMax: number;
  readonly keyBytesMax: number;
  /** One encoded op without its length prefix. */
  readonly opBytesMax: number;
  /** The ops of one batch, including their length prefixes and the nonce. */
  readonly batchBytesMax: number;
  readonly batchOpsMax: number;
  /** The reply and the changes of one command, transaction or script. */
  readonly unitBytesMax: number;
  /** An entry of evaluated commands, before it is cut into parts. */
  readonly roundBytesMax: number;
  /** The data of one log entry. */
  readonly entryBytesMax: number;
  /** One WAL block. */
  readonly blockBytesMax: number;
  /** The largest gRPC message, both between client and node and between nodes. */
  readonly messageBytesMax: number;
}

/**
 * Derives all size limits. Without `payload`, they fit the stored entries from before log format
 * 17, which hold a whole batch. The WAL and the queues of entries need room for those.
 */
export function deriveLimits(valueBytesMax: number, payload?: PayloadLimits): DerivedLimits {
  if (payload === undefined && valueBytesMax <= WHOLE_VALUE_BYTES_MAX) {
    return wholeEntryLimits(valueBytesMax);
  }
  const { requestBytesMax = 0, replyBytesMax = 0 } = payload ?? {};
  const opBytesMax = Math.max(valueBytesMax, requestBytesMax) + PAYLOAD_SLACK_BYTES;
  const batchBytesMax = Math.max(BATCH_BYTES_FLOOR, opBytesMax) + BATCH_OVERHEAD_BYTES;
  const unitBytesMax = Math.max(valueBytesMax, replyBytesMax) + PAYLOAD_SLACK_BYTES;
  const roundBytesMax = unitBytesMax + ENTRY_BYTES_FLOOR;
  return {
    valueBytesMax,
    keyBytesMax: KEY_BYTES_MAX,
    opBytesMax,
    batchBytesMax,
    batchOpsMax: BATCH_OPS_MAX,
    unitBytesMax,
    roundBytesMax,
    entryBytesMax: ENTRY_BYTES_FLOOR,
    blockBytesMax: ENTRY_BYTES_FLOOR + BLOCK_OVERHEAD_BYTES,
    messageBytesMax: Math.max(batchBytesMax, roundBytesMax) + MESSAGE_OVERHEAD_BYTES,
  };
}

function wholeEntryLimits(valueBytesMax: number): DerivedLimits {
  const opBytesMax = valueBytesMax + OP_OVERHEAD_BYTES;
  const batchBytesMax = Math.max(BATCH_BYTES_FLOOR, opBytesMax) + BATCH_OVERHEAD_BYTES;
  const entryBytesMax = Math.max(ENTRY_BYTES_FLOOR, batchBytesMax + ENTRY_OVERHEAD_BYTES);
  const blockBytesMax = entryBytesMax + BLOCK_OVERHEAD_BYTES;
  return {
    valueBytesMax,
    keyBytesMax: SHORT_KEY_BYTES_MAX,
    opBytesMax,
    batchBytesMax,
    batchOpsMax: BATCH_OPS_MAX,
    unitBytesMax: Math.max(batchBytesMax, entryBytesMax - COMMAND_FRAMING_BYTES),
    roundBytesMax: entryBytesMax,
    entryBytesMax,
    blockBytesMax,
    messageBytesMax: blockBytesMax + MESSAGE_OVERHEAD_BYTES,
  };
}

/** The limits for WHOLE_VALUE_BYTES_MAX. Flow control treats larger batches as exceptions. */
export const wholeEntryLimitsMax: DerivedLimits = wholeEntryLimits(WHOLE_VALUE_BYTES_MAX);

/** The largest gRPC message under any settings. */
export const MESSAGE_BYTES_LIMIT: number = deriveLimits(VALUE_BYTES_MAX_LIMIT, {
  requestBytesMax: PAYLOAD_BYTES_LIMIT,
  replyBytesMax: PAYLOAD_BYTES_LIMIT,
}).messageBytesMax;

/**
 * The bytes that must be free in a stream's flow-control window before a batch is sent. A very
 * large batch may not fit even an empty window, so it may overdraw one that is not full.
 */
export function windowBytesFor(batchBytes: number): number {
  return batchBytes > wholeEntryLimitsMax.batchBytesMax ? 1 : batchBytes;
}

/**
 * The most arguments in a request of at most `bytesMax`. Each becomes a string on the JavaScript
 * heap, so very short ones take far more memory than their size.
 */
export function argumentsMaxFor(bytesMax: number): number {
  return Math.max(2 ** 18, Math.floor(bytesMax / ARGUMENT_HEAP_BYTES));
}
export const ARGUMENT_HEAP_BYTES = 32;

/** The most copies of a large request or reply that a node holds at once. */
export const PAYLOAD_COPIES = 4;

/** Copying a payload of this size a few times may stall a node beyond its election timeout. */
export const STALLING_BYTES_MIN: number = 24 * MIB;

/** The time that deadlines allow for moving a payload through a cluster, at 8 MiB per second. */
export function transferMs(bytes: number): number {
  return Math.floor(bytes / (8 * KIB));
}

/** The least memory that a shard gets, unless the whole cache has less. Part of the log format. */
export function shardBytesMin(valueBytesMax: number): number {
  // Room for a very large value in each of many shards would exceed the node's memory.
  return (valueBytesMax > WHOLE_VALUE_BYTES_MAX ? MIB : valueBytesMax) + OP_OVERHEAD_BYTES;
}

/** From this size on, passing a value as a view costs less than copying it. */
export const LARGE_VALUE_BYTES_MIN: number = 8 * 1024;

/** The most groups in a TermsRequest, and reports in its response. No cluster has as many. */
export const TERM_REPORTS_MAX = 1_024;

/** A lease lasts this long from when its client has sent the sync that asked for it. */
export const LEASE_MS = 500;
/** Everybody else counts this long for a lease, because their clocks may be up to 10% faster. */
export const LEASE_WAIT_MS = 550;
export const LEASE_TAGS_MAX = 1_024;
