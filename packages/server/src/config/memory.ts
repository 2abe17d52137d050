/**
 * Derives memory budgets from the node's available memory: the limit for `cache.max_bytes`, and the
 * limits on client buffers and commands. See docs/internals/store.md#the-memory-ledger.
 */
import { totalmem } from 'node:os';
import {
  PAYLOAD_BYTES_DEFAULT,
  VALUE_BYTES_MAX_DEFAULT,
  VALUE_BYTES_MAX_LIMIT,
} from '@cashe/codec';
import { cgroupMemoryLimit } from '../system/memory-limits.js';

const MIB = 1024 * 1024;
/** The runtime of a busy node without entries, with garbage that has not been collected yet. */
const RUNTIME_BYTES = 256 * MIB;
/** The responses that sessions keep, and the watch history. */
const HISTORY_BYTES = 64 * MIB;
/**
 * Per counted byte: the recency hints, and fragmentation, or the ordered index where entries are
 * too small for that.
 */
const STORED_PER_COUNTED = 1.15;
/** Per counted byte: old versions that a snapshot has yet to write. */
const COPIES_PER_COUNTED = 0.05;
/**
 * Per counted byte: client buffers, scripts, large commands, idempotency keys, load tokens,
 * migrating keys, and the stores' traces of removed keys.
 */
const WORKING_PER_COUNTED = 0.175;
const BYTES_PER_COUNTED = STORED_PER_COUNTED + COPIES_PER_COUNTED + WORKING_PER_COUNTED;
/**
 * The factor of releases before 0.5.0, which had no HISTORY_BYTES. It still gives the larger budget
 * below about 460 MiB, and no node may get less than it had. There the maximum is
 * (memory - 256 MiB - `raft.tail_bytes_max`) / 2.5, and at least 8 MiB.
 */
const FORMER_BYTES_PER_COUNTED = 2.5;
/** The minimum budget, so that a node with very little memory still starts. */
const BUDGET_BYTES_MIN = 8 * MIB;
/**
 * Without a container limit, the default cache size assumes that the node gets a quarter of the
 * machine's memory. That leaves room for two more nodes and other programs.
 */
const DEFAULT_PART = 4;
/** Each kind of client buffer may use an eighth of the node's memory. */
const CLIENT_PART = 8;
/** Client buffers get at least this much, so that a stream can always carry the largest batch. */
const CLIENT_BYTES_MIN = 16 * MIB;
/** A command may have this part of the memory beyond RUNTIME_BYTES and the log's tail. */
const PAYLOAD_PART = 24;
const PAYLOAD_BYTES_MIN = 4 * MIB;
/** The default of `raft.tail_bytes_max`. */
const TAIL_BYTES = 64 * MIB;

export interface NodeMemory {
  readonly bytes: number;
  /** True if the limit is for this node alone, so that all of it is available to the node. */
  readonly isOwn: boolean;
  /** The machine's RAM, if `bytes` is the lower limit of a parent cgroup, which may be shared. */
  readonly machineBytes?: number;
}

/** `specifiedBytes` is the value of `node.memory_bytes`. */
export function nodeMemory(specifiedBytes?: number): NodeMemory {
  if (specifiedBytes !== undefined) return { bytes: specifiedBytes, isOwn: true };
  return memoryWithin(totalmem(), process.constrainedMemory(), cgroupMemoryLimit());
}

/** A limit of 0, or of more than the machine has, is no limit. */
export function memoryWithin(
  machineBytes: number,
  ownLimit: number,
  parentLimit: number,
): NodeMemory {
  if (ownLimit > 0 && ownLimit < machineBytes) {
    return { bytes: Math.min(ownLimit, parentLimit), isOwn: true };
  }
  if (parentLimit < machineBytes) return { bytes: parentLimit, isOwn: false, machineBytes };
  return { bytes: machineBytes, isOwn: false };
}

/**
 * The memory that the default cache size assumes. A parent's limit can only lower it: on
 * Kubernetes, all pods have a parent with nearly the machine's RAM.
 */
function defaultShare({ bytes, isOwn, machineBytes = bytes }: NodeMemory): number {
  return isOwn ? bytes : Math.min(bytes, machineBytes / DEFAULT_PART);
}

/** The largest `cache.max_bytes` that fits in `memoryBytes`. */
export function memoryBudgetIn(memoryBytes: number, tailBytesMax: number): number {
  const left = memoryBytes - RUNTIME_BYTES - tailBytesMax - HISTORY_BYTES;
  return Math.max(formerBudgetIn(memoryBytes, tailBytesMax), Math.floor(left / BYTES_PER_COUNTED));
}

function formerBudgetIn(memoryBytes: number, tailBytesMax: number): number {
  const left = memoryBytes - RUNTIME_BYTES - tailBytesMax;
  return Math.max(BUDGET_BYTES_MIN, Math.floor(left / FORMER_BYTES_PER_COUNTED));
}

/**
 * The smallest container, in whole MiB, whose default `cache.max_bytes` holds `countedBytes`. It is
 * the inverse of `defaultBytesMax`.
 */
export function containerBytesFor(countedBytes: number): number {
  const budgetBytes = Math.max(BUDGET_BYTES_MIN, Math.ceil(countedBytes / MIB) * MIB);
  return Math.ceil(memoryWithBudget(budgetBytes) / MIB) * MIB;
}

/** The inverse of `memoryBudgetIn`, for the default tail. */
function memoryWithBudget(budgetBytes: number): number {
  const left = Math.min(
    budgetBytes * FORMER_BYTES_PER_COUNTED,
    budgetBytes * BYTES_PER_COUNTED + HISTORY_BYTES,
  );
  return left + RUNTIME_BYTES + TAIL_BYTES;
}

/**
 * Caps the defaults of the limits on buffered client requests and responses, for a node that has
 * `memoryBytes` of memory.
 */
export function clientBytesIn(memoryBytes: number): number {
  return Math.max(CLIENT_BYTES_MIN, Math.floor(memoryBytes / CLIENT_PART));
}

const LOAD_TOKEN_PART = 32;
const LOAD_TOKEN_BYTES_MAX: number = 128 * MIB;

/** The memory for the load tokens of all shards. */
export function loadTokenBytesIn(memoryBytes: number): number {
  return Math.min(LOAD_TOKEN_BYTES_MAX, Math.floor(memoryBytes / LOAD_TOKEN_PART));
}

/** The default limit on the arguments of one command, and on its reply and changes. */
export function payloadBytesIn(memoryBytes: number): number {
  const mebibytes = Math.round((memoryBytes - RUNTIME_BYTES - TAIL_BYTES) / PAYLOAD_PART / MIB);
  return Math.max(PAYLOAD_BYTES_MIN, Math.min(PAYLOAD_BYTES_DEFAULT, mebibytes * MIB));
}

/** The default `cache.max_value_bytes` for a node that has this budget for `cache.max_bytes`. */
export function valueBytesFor(budgetBytes: number): number {
  const payloadBytes = payloadBytesIn(memoryWithBudget(budgetBytes));
  // A command such as GETSET carries two values.
  if (payloadBytes >= 2 * VALUE_BYTES_MAX_LIMIT) return VALUE_BYTES_MAX_LIMIT;
  return Math.min(VALUE_BYTES_MAX_DEFAULT, payloadBytes);
}

/** The default `cache.max_bytes` for a cluster that this node bootstraps. */
export function defaultBytesMax(memory: NodeMemory, tailBytesMax: number): number {
  return wholeMebibytes(memoryBudgetIn(defaultShare(memory), tailBytesMax));
}

function wholeMebibytes(bytes: number): number {
  return bytes - (bytes % MIB);
}
