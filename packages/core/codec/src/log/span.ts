/**
 * A span is one run of two-phase commit, for all waiting transactions across shards. See
 * docs/internals/transactions.md.
 */

/** An `execute` op with this routing key goes to the meta group, which coordinates it. */
export const COORDINATOR_KEY = '\0coordinator';

export function isCoordinated(op: { readonly kind: string; readonly key: string }): boolean {
  return op.kind === 'execute' && op.key === COORDINATOR_KEY;
}

/** The term of the meta group's leader that began the span, and its count within that term. */
export interface SpanId {
  readonly term: number;
  readonly number: number;
}

/** A shard logs the effects of its parts, and changes nothing else until it has the decision. */
export interface SpanPrepare extends SpanId {
  readonly kind: 'prepare';
  /** The entry is ignored unless it directly follows this index. */
  readonly evaluatedAfter: number;
  /** The encoded effects of each of the span's transactions in this shard. */
  readonly changes: readonly Uint8Array[];
  /** Only in snapshots: an entry that restarts TTLs came while the shard was held. */
  readonly restartsLeases?: boolean;
}

/** In the meta group this is the commit point. A shard logs it to apply what it has prepared. */
export interface SpanDecision extends SpanId {
  readonly kind: 'decision';
  /** The positions of the transactions that take effect, in ascending order. */
  readonly committed: readonly number[];
  /** In the meta group, the shards that have prepared. */
  readonly groups: readonly number[];
}

export type SpanStep = SpanPrepare | SpanDecision;

/** Negative if `one` began before `other`, and 0 if they are the same span. */
export function compareSpans(one: SpanId, other: SpanId): number {
  return one.term - other.term || one.number - other.number;
}

/** What a part of a read of several shards reports, so that the reader can check the whole. */
export interface ReadStamp {
  readonly revision: number;
  /** No span has changed the keys after this revision, and none of them has arrived after it. */
  readonly changedAt: number;
  /** Names the latest span that the shard has applied. Empty if that is not known. */
  readonly span: string;
}

/**
 * At the start of a transaction, returns its shard and the `ReadStamp` of its keys. With arguments,
 * the leader keeps or returns earlier replies; see execution/src/commands/read-versions.ts.
 */
export const STAMP_COMMAND = 'cashe.stamp';

/** The spans around the revision at which a shard has invalidated a tag. */
export interface TagArrival {
  /** The shard applied no newer span before that revision. */
  readonly before: SpanId;
  /** No older span has given the tag to a key since that revision. Undefined if none has. */
  readonly arrival: SpanId | undefined;
}

/** Takes a tag and a revision. Returns the reply of `cashe.shard`, and their `TagArrival`. */
export const ARRIVAL_COMMAND = 'cashe.arrival';
