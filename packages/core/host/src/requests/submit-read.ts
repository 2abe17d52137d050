/** Admission of read batches at a replica: each is decoded once, and then served or queued. */
import {
  Code,
  Consistency,
  isCommandWait,
  type Origin,
  type ReadBatch,
  type ReadResponse,
} from '@cashe/codec';
import { isTokenClient, TOKEN_UNKNOWN } from '../access/access-guard.js';
import { queriesOf, rejectedRead, serveRead, valueBytesIn } from '../reads/reads.js';
import type { Replica } from '../replica/replica.js';
import { isLeaderCall, serveLeaderCall } from './leader-calls.js';
import { decodeInGroup, type SubmitContext } from './submit.js';

const LARGE_BYTES_MIN = 256 * 1024;

/**
 * Returns false if the replica is a follower and only the leader can serve the read. If a follower
 * falls behind or loses its leader meanwhile, the response is NOT_LEADER.
 */
export function submitRead(
  replica: Replica,
  context: SubmitContext,
  batch: ReadBatch,
  origin: Origin,
  respond: (response: ReadResponse) => void,
): boolean {
  const isStale = batch.consistency === Consistency.STALE;
  const asFollower = !replica.leads && !isStale;
  if (isLeaderCall(origin)) {
    if (asFollower) return false;
    serveLeaderCall(replica, batch, context.nowMs, respond);
    return true;
  }
  const done = unlessTokenRemoved(replica, batch, origin, respond);
  if (batch.isLease) {
    if (!asFollower) replica.caching.leases.receive(batch, origin, done);
    return !asFollower;
  }
  const decoded = batch.ownOps
    ? ({ kind: 'own', ops: batch.ownOps, rejections: [] } as const)
    : decodeInGroup('read', replica, batch, context);
  if (decoded.kind === 'rejected') {
    if (asFollower) return false;
    done(rejectedRead(batch, decoded.code, decoded.message));
    return true;
  }
  const deadlineMs = context.nowMs + batch.remainingMs;
  const { ops, rejections } = decoded;
  const read = { batch, origin, ops, rejections, deadlineMs, done };
  if (!asFollower && ops.some((op) => op?.kind === 'changes')) {
    replica.changes.read(read);
    return true;
  }
  if (
    !asFollower &&
    ops.some((op) => op?.kind === 'query' && !op.request && isCommandWait(op.value))
  ) {
    replica.executor.wait(read);
    return true;
  }
  // Measure latency only for the remaining reads, since watches and blocked commands wait on
  // purpose.
  read.done = replica.reporter.observed(ops, origin.principal, done);
  if (!isStale) return replica.read(read);
  read.done(serveStale(replica, context, read));
  return true;
}

/** A token may be removed at any time while a read waits, so the check comes last. */
function unlessTokenRemoved(
  { access }: Replica,
  batch: ReadBatch,
  origin: Origin,
  done: (response: ReadResponse) => void,
): (response: ReadResponse) => void {
  if (!isTokenClient(origin)) return done;
  return (response) => {
    done(
      access.lacksToken(origin) ? rejectedRead(batch, Code.UNAVAILABLE, TOKEN_UNKNOWN) : response,
    );
  };
}

/** Serves a stale read from this replica's applied state and reports its age. */
function serveStale(
  replica: Replica,
  context: SubmitContext,
  read: Parameters<typeof serveRead>[0],
): ReadResponse {
  const ageMs = replica.ageMs();
  if (ageMs === undefined) {
    const message = 'this replica has not caught up with a leader yet, so its staleness is unknown';
    return rejectedRead(read.batch, Code.UNAVAILABLE, message);
  }
  const view = {
    store: replica.store,
    access: replica.access,
    executor: replica.executor,
    clusterTimeMs: replica.clusterClock.hiddenUntil(context.nowMs),
    hints: replica.store.hints,
    looked: (found: boolean) => replica.lookups.count(found),
  };
  const queries = queriesOf(read, view, 'stale');
  if (queries !== undefined && replica.reads.staleStepsLeft <= 0) {
    return rejectedRead(read.batch, Code.BUSY, 'stale commands have used their work budget: retry');
  }
  const response = serveRead(read, view, replica.config.readAnswerBytesMax, queries);
  if (queries !== undefined) replica.reads.chargeStaleSteps(queries.steps);
  replica.reads.reportHints();
  // Stale reads are served on arrival, so no timer can collect garbage between them.
  const bytes = valueBytesIn(response);
  if (bytes >= LARGE_BYTES_MIN) context.memory?.makeRoom?.(bytes);
  return { ...response, ageMs: Math.round(ageMs) };
}
