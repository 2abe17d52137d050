/**
 * The premises of an early round: what its commands saw, while other entries were still in flight.
 * See docs/internals/commands.md#early-rounds.
 *
 * Whatever premises cannot express waits for an ordinary round:
 * - Everything behind a control op, a step of two-phase commit or an entry in parts, because
 *   settings, permissions or slots may change.
 * - Commands that count or list keys, or use function libraries. They read more than single keys.
 * - EXEC after WATCH, blocking commands and their keys, and the writes of NOLOOP clients. They
 *   depend on the leader's memory.
 * - Writes to a nearly full cache under `noeviction` or `volatile-lru`, whose results depend on the
 *   exact free memory.
 *
 * Retries, long commands, and very large batches or premises wait too, because they are rare or
 * cost more than a commit. So does a command that reads a key which an entry in flight writes,
 * since its premises would fail. A plain SET reads nothing under `lru`. The leader learns most of
 * this only by evaluating the batch, so it backs off after such wasted work.
 */
import type {
  Bytes,
  EntryHeader,
  KeyPage,
  LibraryTable,
  ReadStamp,
  RoundPremises,
  SeenKey,
  StoredValue,
} from '@cashe/codec';
import type { Engine } from './engine/engine.js';
import { createKeyView, EngineView } from './engine/key-view.js';
import type { DecodedOutcome } from './log/round.js';
import { TableAdmission } from './sessions/round-admission.js';
import type { SessionTable } from './sessions/session-table.js';
import type { RecordingView, RoundAdmission } from './types.js';

export class RecordingEngineView extends EngineView implements RecordingView {
  readonly seen: SeenKey[] = [];
  sawMore = false;
  private readonly keys = new Set<Bytes>();

  override lookup(key: Bytes, isUse: boolean): StoredValue | undefined {
    const value = super.lookup(key, isUse);
    if (!this.keys.has(key)) this.seen.push(seenKey(key, value));
    this.keys.add(key);
    return value;
  }

  override scan(database: number, cursor: number, count: number, prefix?: Bytes): KeyPage {
    this.sawMore = true;
    return super.scan(database, cursor, count, prefix);
  }

  override size(database: number): number {
    this.sawMore = true;
    return super.size(database);
  }

  override keptLocks(): ReadonlySet<Bytes> {
    this.sawMore = true;
    return super.keptLocks();
  }

  override stampOf(keys: readonly Bytes[]): ReadStamp {
    this.sawMore = true;
    return super.stampOf(keys);
  }

  override changedAt(key: Bytes): number {
    this.sawMore = true;
    return super.changedAt(key);
  }

  override get libraries(): LibraryTable {
    this.sawMore = true;
    return super.libraries;
  }
}

/** Every change of a key gives it a new revision, except for a change of its TTL. */
function seenKey(key: Bytes, value: StoredValue | undefined): SeenKey {
  return { key, revision: value?.metadata?.().revision ?? 0, expireAtMs: value?.expireAtMs ?? 0 };
}

/** Whether evaluating the round now would give the results and effects that it holds. */
export function premisesHold(
  { engine, sessions }: { readonly engine: Engine; readonly sessions: SessionTable },
  header: EntryHeader,
  premises: RoundPremises,
  outcomes: readonly (readonly DecodedOutcome[])[],
): boolean {
  if (engine.nowMs !== header.clusterTimeMs) return false;
  const view = createKeyView(engine, engine.nowMs);
  if (view.bytesLeft < premises.roomBytes) return false;
  if (view.entriesLeft < premises.roomEntries) return false;
  for (const { key, revision, expireAtMs } of premises.keys) {
    const now = seenKey(key, view.lookup(key, false));
    if (now.revision !== revision || now.expireAtMs !== expireAtMs) return false;
  }
  return admitBatches(new TableAdmission(sessions), header, outcomes);
}

/** Counts those of an entry's batches that their sessions admit. Returns whether all are. */
export function admitBatches(
  admission: RoundAdmission,
  { envelopes }: EntryHeader,
  outcomes: readonly (readonly DecodedOutcome[])[] | undefined,
): boolean {
  let admitted = 0;
  for (let at = 0; at < envelopes.length; at++) {
    if (!admission.admits(envelopes[at]!)) continue;
    let bytes = 0;
    for (const { result } of outcomes?.[at] ?? []) bytes += result.length;
    admission.executed(envelopes[at]!, bytes);
    admitted++;
  }
  return admitted === envelopes.length;
}
