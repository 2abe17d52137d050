/** Serves a batch of read ops, once its read barrier has passed (see read-queue.ts). */

import {
  Code,
  Consistency,
  type DecodedOp,
  isNearSync,
  type Origin,
  opRule,
  type ReadBatch,
  type ReadResponse,
  type ReadResult,
  type RejectedOp,
  SCANS_PER_BATCH_MAX,
  type TermReport,
} from '@cashe/codec';
import { type CacheReads, isConfirmation } from '../caching/cache-reads.js';
import type { LongRun } from '../pauses/long-runs.js';
import type { LongRead } from './long-read.js';
import { type Queries, STEPS_PER_OP } from './queries.js';
import type { Attempt } from './read-attempt.js';
import { NOT_LEADER, type PendingRead, type ReadView } from './read-queue.js';

export interface QueuedRead {
  readonly batch: ReadBatch;
  readonly origin: Origin;
  /**
   * An op that the decoder rejected is undefined here, and its error is in the list of rejected
   * ops.
   */
  readonly ops: readonly (DecodedOp | undefined)[];
  readonly rejections: readonly RejectedOp[];
  readonly deadlineMs: number;
  readonly done: (response: ReadResponse) => void;
}

export class BatchRead implements PendingRead {
  readonly origin: Origin;
  readonly deadlineMs: number;
  readonly timeoutMs: number;
  readonly opCount: number;
  /** Set if the client, and not a heartbeat round, confirms the leadership. */
  unconfirmed: TermReport | undefined;
  readonly #read: QueuedRead;
  readonly #scans: number;
  /** When its scans stop waiting for the ordered key index; 0 until they began to. */
  #indexedByMs = 0;
  #long: LongRead | undefined;
  #mayList: (() => boolean) | undefined;

  constructor(read: QueuedRead) {
    this.origin = read.origin;
    this.deadlineMs = read.deadlineMs;
    this.timeoutMs = read.batch.remainingMs;
    this.opCount = read.ops.length;
    this.#read = read;
    this.#scans = scansIn(read);
  }

  get hasScans(): boolean {
    return this.#scans > 0;
  }

  serve(view: ReadView): Attempt {
    const read = this.#read;
    const { budget, caching, clusterTimeMs, store } = view;
    if (this.#scans > 0) {
      this.#mayList ??= caching.loads.beginClears(view.access.permitted(read.origin, read.ops));
      if (!this.#mayList()) return 'waiting';
      // Scans need the ordered key index, of which each loop iteration builds a part.
      budget.isIndexing ||= !store.order();
      this.#indexedByMs ||=
        view.nowMs + Math.min(INDEX_WAIT_MS, (read.deadlineMs - view.nowMs) / 2);
      if (budget.isIndexing && view.nowMs < this.#indexedByMs) return 'waiting';
    }
    for (const op of read.ops) {
      if (op && store.isDue(op, clusterTimeMs)) return 'unloggedExpiry';
      if (op?.cacheRead === undefined) continue;
      if (caching.isHeld(op)) return 'unloggedExpiry';
      if (view.leads || !caching.needsLeader(op, clusterTimeMs)) continue;
      this.fail(Code.NOT_LEADER, NOT_LEADER);
      return 'served';
    }
    const waiting = this.#long?.wait();
    if (waiting !== undefined) return waiting;
    const queries = queriesOf(read, view, this.#long?.run);
    const { work } = caching;
    const response = serveRead(read, view, view.config.readAnswerBytesMax, queries, caching);
    budget.opsLeft -= caching.work - work + valueBytesIn(response) / BYTES_PER_OP;
    budget.opsLeft -=
      read.ops.length + this.#scans * OPS_PER_SCAN + (queries?.steps ?? 0) / STEPS_PER_OP;
    if (queries?.needsLongRun) {
      this.#long = view.longRead(this.origin);
      return 'waiting';
    }
    if (queries?.metUnloggedExpiry) return 'unloggedExpiry';
    if (this.unconfirmed !== undefined) response.unconfirmed = this.unconfirmed;
    const leasedIndex = this.#scans > 0 ? view.leases.leasedIndex : undefined;
    if (leasedIndex !== undefined) response.leasedIndex = leasedIndex;
    read.done(response);
    return 'served';
  }

  fail(code: Code, message: string): void {
    this.#long?.cancel();
    this.#read.done(rejectedRead(this.#read.batch, code, message));
  }
}

/** After this long, a scan of a shard whose index is incomplete gets an empty page and a cursor. */
const INDEX_WAIT_MS = 250;
/** The cost of one scan, in single-key reads of about 0.5 µs each. */
const OPS_PER_SCAN = 4096;
/** This ends a turn after 8 MiB of values, so that the node can send them and collect garbage. */
const BYTES_PER_OP = 512;
const SYNCS_PER_BATCH_MAX = 16;
const RESPONSE_FULL = 'the response size limit was reached: retry this op';
const EMPTY: Uint8Array = new Uint8Array(0);

export function valueBytesIn({ results }: ReadResponse): number {
  let bytes = 0;
  for (const { value } of results) bytes += value.length;
  return bytes;
}

/** The number of scans in the batch that will be executed. */
function scansIn({ ops }: QueuedRead): number {
  let count = 0;
  for (const op of ops) if (op !== undefined && opRule(op.kind).isRange) count += 1;
  return Math.min(count, SCANS_PER_BATCH_MAX);
}

/** Returns the evaluator for the batch's commands, or undefined if it has none. */
export function queriesOf(
  { ops, origin }: QueuedRead,
  { clusterTimeMs, executor }: Pick<ReadView, 'clusterTimeMs' | 'executor'>,
  run: LongRun | 'stale' | undefined,
): Queries | undefined {
  for (const op of ops) {
    if (op?.kind === 'query') return executor.queries(clusterTimeMs, origin, run);
  }
  return undefined;
}

/** Executes the batch's ops against the currently applied state and access policy. */
export function serveRead(
  read: QueuedRead,
  view: Pick<ReadView, 'access' | 'clusterTimeMs' | 'hints' | 'looked' | 'store'>,
  bytesMax: number,
  queries?: Queries,
  caching?: CacheReads,
): ReadResponse {
  const { ops, rejections } = view.access.checkOps(read.origin, 'read', read);
  const results: ReadResult[] = [];
  let bytes = 0;
  let prefetched = 0;
  let scans = 0;
  let syncs = 0;
  for (const op of ops) {
    if (results.length === prefetched) prefetched = view.store.prefetch(ops, prefetched);
    if (op === undefined) {
      results.push(opRejection(Code.INVALID_ARGUMENT, ''));
      continue;
    }
    const { isRange, isUse } = opRule(op.kind);
    if (isRange) scans += 1;
    if (scans > SCANS_PER_BATCH_MAX) {
      results.push(opRejection(Code.RETRY, 'too many scans in one batch: retry this scan'));
      continue;
    }
    if (bytes >= bytesMax || (isNearSync(op) && ++syncs > SYNCS_PER_BATCH_MAX)) {
      results.push(opRejection(Code.RETRY, RESPONSE_FULL));
      continue;
    }
    const plain =
      queries !== undefined && op.kind === 'query'
        ? queries.serve(op)
        : view.store.read(op, view.clusterTimeMs, view.hints);
    const result = op.cacheRead && caching ? caching.complete(op, plain, read.origin) : plain;
    const size = result.value.length + (result.near?.length ?? 0);
    if (bytes > 0 && bytes + size > bytesMax) {
      // Each later value would be copied too, only to be dropped.
      bytes = bytesMax;
      results.push(opRejection(Code.RETRY, RESPONSE_FULL));
      continue;
    }
    if (isUse && !isConfirmation(result)) view.looked(result.found);
    bytes += size;
    results.push(result);
  }
  for (const { index, code, message } of rejections) results[index] = opRejection(code, message);
  return {
    kind: 'read',
    transmission: read.batch.transmission,
    code: Code.OK,
    message: '',
    revision: view.store.revision,
    ageMs: 0,
    results,
  };
}

function opRejection(code: Code, message: string): ReadResult {
  return { found: false, value: EMPTY, revision: 0, version: 0, ttlMs: undefined, code, message };
}

export function rejectedRead(
  { transmission }: Pick<ReadBatch, 'transmission'>,
  code: Code,
  message: string,
): ReadResponse {
  return { kind: 'read', transmission, code, message, revision: 0, ageMs: 0, results: [] };
}

export type BarrierDone = (code: Code, message: string) => void;

/** An empty linearizable read batch, from which the node derives its own. */
export const BARRIER: ReadBatch = {
  kind: 'read',
  transmission: 0,
  group: 0,
  consistency: Consistency.LINEARIZABLE,
  remainingMs: 0,
  ops: new Uint8Array(0),
};
