/**
 * The text of `cluster.key_moves`: how far a change of the key groups has moved the stored keys.
 * See docs/internals/sharding.md#changing-the-groups.
 */
import { CodecError } from '../errors.js';
import { GroupChange, type RecordedChange } from './group-change.js';
import { SLOT_COUNT } from './slot.js';

/** The migration of one transit slot: all keys that the change takes from one shard to another. */
export interface KeyMove {
  /** Rises together with the ids of splits and merges. */
  readonly id: number;
  readonly slot: number;
  readonly source: number;
  readonly target: number;
  /** A revision that the target had before. */
  readonly revision: number;
  /** The `frontier` once the target serves the keys. */
  readonly frontier: number;
  /** No further attempt may begin, and the two shards clean up. */
  readonly isClosed: boolean;
}

export interface KeyMoves {
  /** Counts the versions of this state, so that an outdated proposal is rejected. */
  readonly serial: number;
  /** The latest changes, oldest first. Watches need the earlier ones. */
  readonly changes: readonly RecordedChange[];
  readonly stage: 'moving' | 'returning' | 'over';
  /** The keys of lower transit slots are in their new shards. */
  readonly frontier: number;
  /** The number of moves of all changes that have handed keys over. */
  readonly count: number;
  readonly move?: KeyMove | undefined;
}

const STAGES: readonly string[] = ['moving', 'returning', 'over'];
const none: KeyMoves = { serial: 0, changes: [], stage: 'over', frontier: SLOT_COUNT, count: 0 };

export function encodeKeyMoves(moves: KeyMoves): string {
  return JSON.stringify(moves);
}

/** Throws a CodecError. */
export function decodeKeyMoves(text: string): KeyMoves {
  if (text === '') return none;
  try {
    const moves: KeyMoves = JSON.parse(text);
    const { changes, count, frontier, move, serial, stage } = moves;
    const ids = changes.map((change) => new GroupChange(change).firstId);
    const own = move ? [move.id, move.slot, move.source, move.target, move.revision] : [];
    const areWhole = [count, frontier, serial, ...ids, ...own].every(Number.isSafeInteger);
    if (areWhole && ids.length > 0 && STAGES.includes(stage)) return moves;
  } catch (error) {
    if (error instanceof CodecError) throw error;
  }
  throw new CodecError('is malformed');
}

/**
 * A shard's key epoch is twice the number of moves that it knows to have handed keys over, plus one
 * during a move between two other shards. If the responses of all shards to one call agree, no key
 * has moved between them.
 *
 * From its hand-off or opening until the move is closed, the keys may be in neither of its two
 * shards. Each then also lists one of the other's slots in its response, and that overlap makes the
 * caller repeat the call.
 */
export function epochsAgree(epochs: readonly number[]): boolean {
  return Math.max(...epochs) - Math.min(...epochs) <= 1;
}
