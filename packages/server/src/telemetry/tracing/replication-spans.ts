/**
 * Tracing of log replication on followers. The trace context is a separate field of AppendEntries,
 * never part of an entry, so the log is identical with and without tracing.
 */

import type { EntryTrace, PeerMessage } from '@cashe/host';
import type { LogIndex } from '@cashe/raft';
import type { NodeSpan, Tracing } from './tracing.js';

/** Trace contexts of this leader's sampled, uncommitted entries. The host limits their number. */
export class ReplicatedTraces {
  readonly #byGroup = new Map<number, Map<LogIndex, string>>();

  add(group: number, index: LogIndex, traceparent: string): void {
    const traces = this.#byGroup.get(group) ?? new Map<LogIndex, string>();
    traces.set(index, traceparent);
    this.#byGroup.set(group, traces);
  }

  delete(group: number, index: LogIndex): void {
    const traces = this.#byGroup.get(group);
    traces?.delete(index);
    if (traces?.size === 0) this.#byGroup.delete(group);
  }

  /** Attaches the trace contexts of any sampled entries to an outgoing AppendEntries message. */
  withTraces(group: number, message: PeerMessage): PeerMessage {
    if (this.#byGroup.size === 0 || message.kind !== 'appendEntriesRequest') return message;
    const open = this.#byGroup.get(group);
    if (open === undefined) return message;
    const traces: EntryTrace[] = [];
    for (const { index } of message.entries) {
      const traceparent = open.get(index);
      if (traceparent !== undefined) traces.push({ index, traceparent });
    }
    return traces.length === 0 ? message : { ...message, traces };
  }
}

interface Open {
  readonly group: number;
  readonly index: LogIndex;
  readonly traceparent: string;
  readonly span: NodeSpan;
}

/** Maximum open append spans; at the limit, the oldest is aborted. */
const openMax = 1024;

/** Follower spans, from receiving an entry to acknowledging it as durable. */
export class AppendSpans {
  readonly #tracing: Tracing;
  readonly #open = new Map<string, Open>();

  constructor(tracing: Tracing) {
    this.#tracing = tracing;
  }

  received(group: number, message: PeerMessage): void {
    if (message.kind !== 'appendEntriesRequest' || !('traces' in message)) return;
    for (const { index, traceparent } of message.traces) this.#start(group, index, traceparent);
  }

  responded(group: number, message: PeerMessage): void {
    if (this.#open.size === 0 || message.kind !== 'appendEntriesResponse') return;
    if (!message.success) return;
    for (const [key, open] of this.#open) {
      if (open.group !== group || open.index > message.matchIndex) continue;
      this.#open.delete(key);
      open.span.end();
    }
  }

  /**
   * Starts the span for a received entry. A resent entry keeps its existing span. If a different
   * entry arrives at the same index, the old span is aborted and replaced.
   */
  #start(group: number, index: LogIndex, traceparent: string): void {
    const key = `${group}/${index}`;
    const before = this.#open.get(key);
    if (before?.traceparent === traceparent) return;
    const attributes = { 'cashe.group': group, 'cashe.index': index };
    const span = this.#tracing.received('append', traceparent, attributes);
    this.#giveUp(key);
    if (span === undefined) return;
    const [oldest] = this.#open.keys();
    if (oldest !== undefined && this.#open.size >= openMax) this.#giveUp(oldest);
    this.#open.set(key, { group, index, traceparent, span });
  }

  #giveUp(key: string): void {
    this.#open.get(key)?.span.end('ABORTED');
    this.#open.delete(key);
  }
}
