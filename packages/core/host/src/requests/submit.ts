/**
 * Admission of write batches and session calls at a replica: each is decoded and validated once,
 * charged to its quota, and queued. A batch rejected here was never proposed.
 */
import {
  batchBytes,
  Code,
  type ControlOp,
  type DecodedOp,
  type DecodedOps,
  decodeOps,
  groupOfSlot,
  isCoordinated,
  type OpsKind,
  type Origin,
  opRule,
  type ReadBatch,
  slotOfKeyAt,
  type WriteBatch,
  type WriteResponse,
} from '@cashe/codec';
import { TOKEN_UNKNOWN } from '../access/access-guard.js';
import type { NodeMemory } from '../node-memory.js';
import type { BarrierDone } from '../reads/reads.js';
import { noExecutor } from '../replica/command-executor.js';
import type { Replica } from '../replica/replica.js';
import {
  type ControlResult,
  type QueuedWrite,
  rejectedControl,
  rejectedWrite,
  responseOf,
} from '../writes/writes.js';
import type { GroupQuotas } from './group-quotas.js';
import { priced } from './response-cost.js';

export interface SubmitContext {
  /** The number of groups at bootstrap. */
  readonly groupCount: number;
  readonly memory: NodeMemory | undefined;
  readonly nodeId: string;
  readonly nowMs: number;
  readonly quotas: GroupQuotas;
  crc32(bytes: Uint8Array): number;
}

export function submitWrite(
  replica: Replica,
  context: SubmitContext,
  batch: WriteBatch,
  origin: Origin,
  done: (response: WriteResponse) => void,
): void {
  const decoded = decodeInGroup('write', replica, batch, context);
  if (decoded.kind === 'rejected') {
    done(rejectedWrite({ batch }, decoded.code, decoded.message));
    return;
  }
  const { ops, rejections, format, weight, isMixed = false } = decoded;
  const isEvaluated = isMixed || ops.some((op) => op?.kind === 'execute');
  if (isMixed && ops.some((op) => op && isCoordinated(op))) {
    const message = 'commands across shards cannot share a write batch with other ops';
    done(rejectedWrite({ batch }, Code.INVALID_ARGUMENT, message));
    return;
  }
  if (replica.access.lacksToken(origin)) {
    done(rejectedWrite({ batch }, Code.UNAVAILABLE, TOKEN_UNKNOWN));
    return;
  }
  batch.requests?.forEach((request, index) => {
    const op = ops[index];
    if (op !== undefined) op.request = request;
  });
  const { quotas } = context;
  const released = quotas.takeWrite(origin, batchBytes(batch));
  if (typeof released !== 'function') {
    done(rejectedWrite({ batch }, Code.BUSY, released.rejection));
    return;
  }
  const crc = context.crc32(batch.ops);
  const deadlineMs = context.nowMs + batch.remainingMs;
  const write: QueuedWrite = {
    batch,
    origin,
    ops,
    rejections,
    format,
    weight,
    isEvaluated,
    isMixed,
    crc,
    deadlineMs,
    done: replica.reporter.observed(ops, origin.principal, (response) => {
      // A retry's cached result says nothing about leases, so each response gets the present state.
      const { leasedIndex } = replica.caching.leases;
      done(leasedIndex === undefined ? response : { leasedIndex, ...response });
    }),
    released,
  };
  const deniedCount = replica.access.countDenied(origin, ops);
  const rejectedCount = rejections.length + deniedCount;
  const isForbidden = deniedCount > 0 && rejectedCount === ops.length;
  // Reject a fully forbidden batch without a log entry. The exception is a session that a node
  // shares among many clients (empty address): the batch's sequence number must reach the log, or
  // the gap would stall them all.
  if (isForbidden && origin.address !== '') {
    rejectForbidden(replica, quotas, write);
    return;
  }
  queueWrite(replica, quotas, write, rejectedCount);
}

/**
 * Reserves quota for the write's cached response and queues it. `write.released` releases the quota
 * charged so far.
 */
function queueWrite(
  replica: Replica,
  { sessions }: GroupQuotas,
  submitted: QueuedWrite,
  rejectedCount: number,
): void {
  const cost = priced(replica, submitted, rejectedCount);
  const { write } = cost;
  const { batch, origin, done } = write;
  const cached = sessions.write(batch, origin, cost);
  if (typeof cached !== 'function') {
    write.released();
    done(rejectedWrite({ batch }, cached.code, cached.message));
    return;
  }
  const released = (): void => {
    write.released();
    cached();
  };
  if (replica.write({ ...write, released })) return;
  released();
  done(rejectedWrite({ batch }, Code.BUSY, 'the proposal queue is full'));
}

/**
 * Rejects a batch whose ops are all forbidden, without a log entry, at about the cost of a read. A
 * read barrier first confirms leadership, so that a deposed leader's stale policy cannot decide. If
 * the batch is a retry and an earlier attempt was executed, that attempt's cached response is
 * returned instead.
 */
function rejectForbidden(replica: Replica, quotas: GroupQuotas, write: QueuedWrite): void {
  const { batch, origin, deadlineMs } = write;
  const respond = (response: WriteResponse): void => {
    write.released();
    write.done(response);
  };
  const confirmed: BarrierDone = (code, message) => {
    if (code !== Code.OK) {
      respond(rejectedWrite(write, code, message));
      return;
    }
    const { crc } = write;
    const settled = replica.store.settled({ ...batch, crc, principal: origin.principal });
    if (settled !== undefined) {
      respond(responseOf(write, settled));
      return;
    }
    const judged = replica.access.permit(write);
    const rejectedCount = judged.rejections.length;
    if (rejectedCount === judged.ops.length) respond(rejectionOf(judged));
    else queueWrite(replica, quotas, judged, rejectedCount);
  };
  if (replica.barrier(deadlineMs, confirmed, origin)) return;
  respond(rejectedWrite(write, Code.BUSY, replica.readQuotaMessage));
}

/** Each op gets its own error, and the first denial becomes the batch's message. */
function rejectionOf({ batch, rejections }: QueuedWrite): WriteResponse {
  const denial = rejections.find(({ code }) => code === Code.PERMISSION_DENIED);
  const rejection = rejectedWrite({ batch }, Code.PERMISSION_DENIED, denial?.message ?? '');
  return {
    ...rejection,
    exceptions: rejections.map((rejection) => ({ ...rejection, revision: 0 })),
  };
}

/** Opens a session. Its id is the index of its log entry. */
export function submitOpen(
  replica: Replica,
  quotas: GroupQuotas,
  origin: Origin,
  deadlineMs: number,
  done: (result: ControlResult) => void,
): void {
  if (replica.access.lacksToken(origin)) {
    done(rejectedControl(Code.UNAVAILABLE, TOKEN_UNKNOWN));
    return;
  }
  const denied = replica.access.checkOpen(origin);
  if (denied !== undefined) {
    done(rejectedControl(Code.PERMISSION_DENIED, denied));
    return;
  }
  const { sessions } = quotas;
  const rejection = sessions.open(origin);
  if (rejection !== undefined) {
    done(rejectedControl(rejection.code, rejection.message));
    return;
  }
  const control = { kind: 'openSession', owner: origin.principal } as const;
  submitSessionControl(replica, quotas, origin, { control, deadlineMs }, (result) => {
    sessions.opened(origin, result.code === Code.OK ? result.index : 0);
    done(result);
  });
}

/**
 * Queues the opening or closing of a session. Each needs its own log entry, so they are subject to
 * a fair-share quota.
 */
export function submitSessionControl(
  replica: Replica,
  { sessionCalls }: GroupQuotas,
  origin: Origin,
  { control, deadlineMs }: { readonly control: ControlOp; readonly deadlineMs: number },
  done: (result: ControlResult) => void,
): void {
  if (!sessionCalls.take(origin, 1)) {
    done(rejectedControl(Code.BUSY, sessionCalls.rejection));
    return;
  }
  const ended = (result: ControlResult): void => {
    sessionCalls.give(origin, 1);
    done(result);
  };
  const queued = replica.proposeControl(control, deadlineMs, ended);
  if (!queued) ended(rejectedControl(Code.BUSY, 'too many control ops are waiting'));
}

/**
 * Decodes a batch and checks that all its keys belong to the named group. After a split, the state
 * machine makes that check per op instead.
 */
export function decodeInGroup(
  kind: OpsKind,
  { executor, limits, store }: Replica,
  { ops: bytes, group }: WriteBatch | ReadBatch,
  { groupCount, nodeId }: SubmitContext,
): DecodedOps {
  const decoded = decodeOps(bytes, { kind, limits, nodeId });
  if (decoded.kind === 'rejected') return decoded;
  if (executor === noExecutor && decoded.ops.some((op) => op && opRule(op.kind).isEvaluated)) {
    const message = `node ${nodeId} serves no Redis commands`;
    return { kind: 'rejected', code: Code.INVALID_ARGUMENT, message };
  }
  if (groupCount <= 1 || store.slots.isPartial) return decoded;
  const groupOf = (op: DecodedOp): number =>
    groupOfSlot(slotOfKeyAt(op.bytes, op.keyStart, op.keyEnd), groupCount);
  const wrong = decoded.ops.find((op: DecodedOp | undefined) => {
    if (op === undefined) return false;
    const { isForAll, isRange } = opRule(op.kind);
    if (isForAll || isRange) return false;
    return groupOf(op) !== group && !(group === 0 && isCoordinated(op));
  });
  if (wrong === undefined) return decoded;
  const owner = groupOf(wrong);
  const message = `a key belongs to shard ${owner} of ${groupCount}, not to ${group}`;
  return { kind: 'rejected', code: Code.WRONG_GROUP, message };
}
