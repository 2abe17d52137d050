/**
 * Reports one replica's batches and entries to metrics, and the progress of sampled batches to
 * traces.
 */
import { Code, type DecodedOp, type ReadResponse } from '@cashe/codec';
import type { Entry, LogIndex } from '@cashe/raft';
import type { ReplicaContext } from '../context/replica-context.js';
import type { PeerMessage } from '../ports.js';
import type { QueuedRead } from '../reads/reads.js';
import { observed } from '../telemetry/activity.js';
import type { HostObserver } from '../telemetry/observer.js';
import type { HostTracer, WriteTrace } from '../telemetry/tracer.js';
import type { BuiltEntry, QueuedWrite, Writes } from '../writes/writes.js';

type Context = Pick<ReplicaContext, 'activity' | 'clock' | 'observer' | 'tracer'>;

interface Followed {
  readonly trace: WriteTrace;
  /** The index of the batch's log entry, or 0 until it is appended. */
  index: LogIndex;
  isSynced: boolean;
  isCommitted: boolean;
}

/** Limit on batches traced at a time. Further batches are served without spans. */
const followedMax = 1024;

export class ReplicaReporter {
  readonly #group: number;
  readonly #context: Context;
  readonly #observer: HostObserver | undefined;
  readonly #tracer: HostTracer | undefined;
  /**
   * The batches being traced, keyed by their `done` callback. While there are none, tracing costs
   * one comparison per event.
   */
  readonly #followed = new Map<QueuedWrite['done'], Followed>();

  constructor(group: number, context: Context) {
    this.#group = group;
    this.#context = context;
    this.#observer = context.observer;
    this.#tracer = context.tracer;
  }

  /** Wraps the callback of a client's batch, so that the batch is counted once it is served. */
  observed<Response extends { readonly code: Code }>(
    ops: readonly (DecodedOp | undefined)[],
    principal: string,
    done: (response: Response) => void,
  ): (response: Response) => void {
    return observed(this.#context, ops, principal, done);
  }

  /** Queues the batch; false when the queue is full. */
  write(write: QueuedWrite, queue: Writes): boolean {
    this.#observer?.batch('write', write.ops.length);
    const { traceparent } = write.batch;
    if (traceparent === undefined || this.#followed.size >= followedMax) return queue.push(write);
    const trace = this.#tracer?.write(this.#group, traceparent, write.ops.length);
    if (trace === undefined) return queue.push(write);
    const done: QueuedWrite['done'] = (response) => {
      this.#followed.delete(done);
      trace.responded(response.code);
      write.done(response);
    };
    const queued = queue.push({ ...write, done });
    const start = { trace, index: 0, isSynced: false, isCommitted: false };
    if (queued) this.#followed.set(done, start);
    else trace.responded(Code.BUSY);
    return queued;
  }

  /** Returns the batch, with a callback that also ends its span if it is sampled. */
  traced(read: QueuedRead): QueuedRead {
    const { traceparent } = read.batch;
    if (traceparent === undefined) return read;
    const trace = this.#tracer?.read(this.#group, traceparent, read.ops.length);
    if (trace === undefined) return read;
    const done = (response: ReadResponse): void => {
      trace.responded(response.code);
      read.done(response);
    };
    return { ...read, done };
  }

  appended(built: readonly BuiltEntry[], firstIndex: LogIndex): void {
    if (this.#observer !== undefined) observeProposed(this.#observer, built);
    if (this.#followed.size === 0) return;
    for (const [i, { writes }] of built.entries()) {
      for (const write of writes) {
        const followed = this.#followed.get(write.done);
        if (followed === undefined) continue;
        followed.index = firstIndex + i;
        followed.trace.appended(followed.index);
      }
    }
  }

  /** Records that the traced batches up to `index()` are durable on this node. */
  persisted(index: () => LogIndex): void {
    if (this.#followed.size === 0) return;
    const persisted = index();
    for (const followed of this.#followed.values()) {
      if (followed.isSynced || followed.index === 0 || followed.index > persisted) continue;
      followed.isSynced = true;
      followed.trace.synced();
    }
  }

  /** Records a follower's acknowledgement, before the Raft core processes it. */
  stepped(message: PeerMessage): void {
    if (this.#followed.size === 0) return;
    if (message.kind !== 'appendEntriesResponse' || !message.success) return;
    for (const { index, isCommitted, trace } of this.#followed.values()) {
      if (index === 0 || index > message.matchIndex || isCommitted) continue;
      trace.acknowledged(message.from);
    }
  }

  committed(entries: readonly Entry[]): void {
    if (this.#followed.size === 0) return;
    const last = entries.at(-1)?.index ?? 0;
    for (const followed of this.#followed.values()) {
      if (followed.isCommitted || followed.index === 0 || followed.index > last) continue;
      followed.isCommitted = true;
      followed.trace.committed();
    }
  }
}

/** Reports proposed entries to metrics, except those without client batches. */
function observeProposed(observer: HostObserver, built: readonly BuiltEntry[]): void {
  for (const { writes } of built) {
    if (writes.length === 0) continue;
    let opCount = 0;
    for (const { ops } of writes) opCount += ops.length;
    observer.proposed(writes.length, opCount);
  }
}
