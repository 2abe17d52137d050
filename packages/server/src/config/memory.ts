/**
 * Derives memory budgets from the node's available memory: the limit for `cache.max_bytes`, and the
 * limits on client buffers. docs/operations.md explains the formulas.
 */
import { totalmem } from 'node:os';
import { PAYLOAD_BYTES_DEFAULT } from '@cashe/codec';

const MIB = 1024 * 1024;
/**
 * The memory that a busy node needs in addition to its cached data and in-memory log entries. It
 * includes garbage that has not been collected yet.
 */
const OVERHEAD_BYTES = 256 * MIB;
/**
 * Memory needed per byte of `cache.max_bytes`. An incoming snapshot is restored next to the live
 * state (2×), and pages waste up to a quarter through fragmentation (1.25×).
 */
const BYTES_PER_COUNTED = 2.5;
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
/**
 * A node makes about ten copies of a command on its way from the socket to the store, and needs
 * room for that beside a full cache and other clients.
 */
const PAYLOAD_PART = 24;
const PAYLOAD_BYTES_MIN = 4 * MIB;
/** The default of `raft.tail_bytes_max`. */
const TAIL_BYTES = 64 * MIB;

export interface NodeMemory {
  readonly bytes: number;
  /** True if a container or cgroup sets the limit, so that all of it is available to the node. */
  readonly isOwn: boolean;
}

export function nodeMemory(): NodeMemory {
  const machine = totalmem();
  // A value of 0, or more than the machine has, means that there is no limit.
  const limit = process.constrainedMemory();
  const isOwn = limit > 0 && limit < machine;
  return { bytes: isOwn ? limit : machine, isOwn };
}

/** The largest `cache.max_bytes` that fits in `memoryBytes`. */
export function memoryBudgetIn(memoryBytes: number, tailBytesMax: number): number {
  const left = memoryBytes - OVERHEAD_BYTES - tailBytesMax;
  return Math.max(BUDGET_BYTES_MIN, Math.floor(left / BYTES_PER_COUNTED));
}

/**
 * Caps the defaults of the limits on buffered client requests and responses, for a node that has
 * `memoryBytes` of memory.
 */
export function clientBytesIn(memoryBytes: number): number {
  return Math.max(CLIENT_BYTES_MIN, Math.floor(memoryBytes / CLIENT_PART));
}

/** The default limit on the arguments of one command, and on its reply and changes. */
export function payloadBytesIn(memoryBytes: number): number {
  return payloadBytesFor(memoryBudgetIn(memoryBytes, TAIL_BYTES));
}

/** Like `payloadBytesIn`, for a node that has this budget for `cache.max_bytes`. */
export function payloadBytesFor(budgetBytes: number): number {
  const mebibytes = Math.round((budgetBytes * BYTES_PER_COUNTED) / PAYLOAD_PART / MIB);
  return Math.max(PAYLOAD_BYTES_MIN, Math.min(PAYLOAD_BYTES_DEFAULT, mebibytes * MIB));
}

/** The default `cache.max_bytes` for a cluster that this node bootstraps. */
export function defaultBytesMax({ bytes, isOwn }: NodeMemory, tailBytesMax: number): number {
  const budget = memoryBudgetIn(isOwn ? bytes : bytes / DEFAULT_PART, tailBytesMax);
  // Round down to whole MiB for readability.
  return budget - (budget % MIB);
}
