/**
 * Size and count limits of the protocol. `deriveLimits` computes those that depend on the maximum
 * value size.
 */
import { CodecError } from './errors.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/** The log format that added large keys, values and commands. */
export const LARGE_FORMAT = 17;

export const KEY_BYTES_MAX = 1024;
export const VALUE_BYTES_MAX_MIN: number = KIB;
export const VALUE_BYTES_MAX_DEFAULT: number = MIB;
export const VALUE_BYTES_MAX_LIMIT: number = 8 * MIB;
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

export const SNAPSHOT_CHUNK_BYTES: number = 256 * KIB;

/** Maximum invalidation tags per key. */
export const TAGS_MAX = 8;
/** Maximum UTF-8 size of an invalidation tag. */
export const TAG_NAME_BYTES_MAX = 256;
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
const BATCH_OVERHEAD_BYTES = 4 * KIB;
const BATCH_BYTES_FLOOR = MIB;
/**
 * Space in a log entry for everything except one batch's ops: the header, the state digest and the
 * batch's metadata, which may include a principal and a rejection for each op.
 */
const ENTRY_OVERHEAD_BYTES = 16 * KIB;
const ENTRY_BYTES_FLOOR = 4 * MIB;
const BLOCK_OVERHEAD_BYTES = 64 * KIB;
const MESSAGE_OVERHEAD_BYTES = 64 * KIB;

export interface DerivedLimits {
  readonly valueBytesMax: number;
  readonly keyBytesMax: number;
  /** One encoded op without its length prefix. */
  readonly opBytesMax: number;
  /** The ops of one batch, including their length prefixes and the nonce. */
  readonly batchBytesMax: number;
  readonly batchOpsMax: number;
  /** The data of one log entry. */
  readonly entryBytesMax: number;
  /** One WAL block. */
  readonly blockBytesMax: number;
  /** The gRPC receive limit, both between client and node and between nodes. */
  readonly messageBytesMax: number;
}

/** Derives all size limits from the maximum value size. */
export function deriveLimits(valueBytesMax: number): DerivedLimits {
  const opBytesMax = valueBytesMax + OP_OVERHEAD_BYTES;
  const batchBytesMax = Math.max(BATCH_BYTES_FLOOR, opBytesMax) + BATCH_OVERHEAD_BYTES;
  const entryBytesMax = Math.max(ENTRY_BYTES_FLOOR, batchBytesMax + ENTRY_OVERHEAD_BYTES);
  const blockBytesMax = entryBytesMax + BLOCK_OVERHEAD_BYTES;
  return {
    valueBytesMax,
    keyBytesMax: KEY_BYTES_MAX,
    opBytesMax,
    batchBytesMax,
    batchOpsMax: BATCH_OPS_MAX,
    entryBytesMax,
    blockBytesMax,
    messageBytesMax: blockBytesMax + MESSAGE_OVERHEAD_BYTES,
  };
}

/**
 * Startup check. Throws a CodecError unless each layer (op, batch, entry, WAL block, message) is
 * large enough for the layer inside it.
 */
export function assertLimits(limits: DerivedLimits): void {
  const { valueBytesMax, opBytesMax, batchBytesMax, entryBytesMax, blockBytesMax } = limits;
  check(Number.isInteger(valueBytesMax), 'valueBytesMax is an integer');
  check(valueBytesMax >= VALUE_BYTES_MAX_MIN, `valueBytesMax >= ${VALUE_BYTES_MAX_MIN}`);
  check(valueBytesMax <= VALUE_BYTES_MAX_LIMIT, `valueBytesMax <= ${VALUE_BYTES_MAX_LIMIT}`);
  check(limits.keyBytesMax === KEY_BYTES_MAX, `keyBytesMax = ${KEY_BYTES_MAX}`);
  check(limits.batchOpsMax <= BATCH_OPS_MAX, `batchOpsMax <= ${BATCH_OPS_MAX}`);
  check(limits.batchOpsMax <= ENTRY_OPS_MAX, 'batchOpsMax <= ENTRY_OPS_MAX');
  check(valueBytesMax + KEY_BYTES_MAX < opBytesMax, 'value + key < op');
  check(opBytesMax + TAG_BYTES < batchBytesMax, 'op + tag < batch');
  check(batchBytesMax + ENTRY_OVERHEAD_BYTES <= entryBytesMax, 'batch + header <= entry');
  check(entryBytesMax < blockBytesMax, 'entry < block');
  check(blockBytesMax < limits.messageBytesMax, 'block < message');
}

function check(holds: boolean, rule: string): void {
  if (!holds) throw new CodecError(`limits: ${rule} does not hold`);
}
