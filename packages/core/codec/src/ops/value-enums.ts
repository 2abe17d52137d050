/** Converts the enums of scan pages and change events to and from their wire values. */
import type { CollectionType } from '../commands/key-view.js';

const kinds = ['set', 'delete', 'expire', 'evict', 'clear', 'invalidate'] as const;
export type ChangeKind = (typeof kinds)[number];

const reasons = ['compacted', 'overflow'] as const;
/**
 * `compacted`: no replica has the missed changes any more. `overflow`: the watcher was too slow.
 */
export type GapReason = (typeof reasons)[number];

const phases = ['begin', 'values', 'complete', 'changes'] as const;
/** How a response of a watch with current values updates a copy of the keys. See `kv.proto`. */
export type WatchPhase = (typeof phases)[number];

/**
 * The wire kind of a `set` of a collection. Clients that predate collections treat it as a removal,
 * like any unknown kind, whereas they would take a plain `set` for an empty string.
 */
const COLLECTION_KIND = 7;

export function changeKindNumber(kind: ChangeKind | 'collection'): number {
  return kind === 'collection' ? COLLECTION_KIND : kinds.indexOf(kind) + 1;
}

/** An unknown kind from a newer node counts as a delete: the old value is no longer valid. */
export function changeKindOf(number: number): ChangeKind {
  return number === COLLECTION_KIND ? 'set' : (kinds[number - 1] ?? 'delete');
}

export function gapReasonNumber(reason: GapReason): number {
  return reasons.indexOf(reason) + 1;
}

export function gapReasonOf(number: number): GapReason {
  return reasons[number - 1] ?? 'compacted';
}

export function watchPhaseNumber(phase: WatchPhase): number {
  return phases.indexOf(phase) + 1;
}

export function watchPhaseOf(number: number): WatchPhase | undefined {
  return phases[number - 1];
}

/** A type that only a newer node knows is passed on as it is. */
export function collectionTypeOf(name: string): CollectionType {
  return name as CollectionType;
}
