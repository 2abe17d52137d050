/**
 * Rewrites a patched string that cannot be edited in place (see string-edits.ts). That copies and
 * hashes all of it, so a round's patches of one string are collected, and only the last stores the
 * result. The others store an empty value that nothing reads, and so advance the key's version, its
 * LRU position and the numbering of changes as usual.
 */
import { type Bytes, binaryOf, type DecodedEffect, EffectKind } from '@cashe/codec';
import type { Engine } from './engine.js';
import type { Item } from './pages.js';
import { NONE } from './records.js';
import { endOf } from './string-edits.js';
import { itemFor } from './written.js';

type RoundChanges = readonly (readonly DecodedEffect[])[];

interface PatchedString {
  readonly base: Uint8Array;
  readonly patches: DecodedEffect[];
  length: number;
}

export class Patches {
  readonly #engine: Engine;
  readonly #changes: RoundChanges;
  /** Found at the first patch, because most rounds have none. */
  #superseded: ReadonlySet<DecodedEffect> | undefined;
  /** By record. */
  readonly #pending: Map<number, PatchedString> = new Map();

  constructor(engine: Engine, changes: RoundChanges) {
    this.#engine = engine;
    this.#changes = changes;
  }

  /** Returns the item to store for the patch, and the string's length after it. */
  add(record: number, patch: DecodedEffect): { readonly item: Item; readonly length: number } {
    this.#superseded ??= supersededPatches(this.#engine, this.#changes);
    const isSuperseded = this.#superseded.has(patch);
    const string = this.#pending.get(record) ?? this.#read(record, isSuperseded);
    string.patches.push(patch);
    string.length = Math.max(string.length, endOf(patch));
    const { base, length, patches } = string;
    if (isSuperseded) {
      this.#pending.set(record, string);
      const { bytes, keyStart, keyEnd } = patch;
      return { item: { bytes, keyStart, keyEnd, valueStart: keyEnd, valueEnd: keyEnd }, length };
    }
    this.#pending.delete(record);
    const item = itemFor(patch, length);
    item.bytes.set(base, item.valueStart);
    item.bytes.fill(0, item.valueStart + base.length);
    for (const { bytes, first, valueStart, valueEnd } of patches) {
      item.bytes.set(bytes.subarray(valueStart, valueEnd), item.valueStart + first);
    }
    return { item, length };
  }

  #read(record: number, mustOutlastWrites: boolean): PatchedString {
    const { pages } = this.#engine;
    const { bytes, valueStart, valueEnd } = pages.peek(record);
    const base = mustOutlastWrites ? pages.valueOf(record) : bytes.subarray(valueStart, valueEnd);
    return { base, patches: [], length: base.length };
  }
}

/**
 * Returns the string's length after the patch, or 0 if it must be rewritten. Watchers and snapshots
 * need a whole copy.
 */
export function lengthInPlace(engine: Engine, record: number, patch: DecodedEffect): number {
  const length = engine.edits.lengthAfter(record, patch);
  if (length === 0 || engine.list.needsPreImage(record)) return 0;
  return engine.changes?.isWatched(patch) ? 0 : length;
}

/** Returns the patches whose result is patched again before an effect or a watcher can see it. */
function supersededPatches(engine: Engine, changes: RoundChanges): Set<DecodedEffect> {
  const superseded = new Set<DecodedEffect>();
  const latest = new Map<Bytes, { readonly patch: DecodedEffect; readonly change: number }>();
  for (const [change, effects] of changes.entries()) {
    for (const effect of effects) {
      if (effect.kind === EffectKind.PATCH) {
        const key = keyOf(effect);
        const last = latest.get(key);
        latest.set(key, { patch: effect, change });
        if (last === undefined) continue;
        if (last.change === change || !engine.changes?.isWatched(effect))
          superseded.add(last.patch);
      } else if (latest.size > 0 && effect.kind !== EffectKind.EXPIRE) {
        latest.delete(keyOf(effect));
        if (effect.kind === EffectKind.COPY) latest.delete(targetOf(effect));
      }
    }
  }
  return superseded;
}

/** Whether the effect stores a whole string that it does not contain. */
export function rewritesString({ kind }: DecodedEffect): boolean {
  return kind === EffectKind.PATCH || kind === EffectKind.COPY || kind === EffectKind.TAG;
}

/** Estimates how many bytes those effects store, if the changes are applied next. */
export function rewrittenBytes(engine: Engine, changes: RoundChanges): number {
  const superseded = supersededPatches(engine, changes);
  const sizes = new Map<Bytes, number>();
  let total = 0;
  for (const effect of changes.flat()) {
    const { kind } = effect;
    if (kind === EffectKind.PUT || kind === EffectKind.UPDATE) {
      sizes.set(keyOf(effect), effect.valueEnd - effect.valueStart);
    }
    if (!rewritesString(effect)) continue;
    const key = keyOf(effect);
    const record = engine.storedBinary(key);
    const isStored = record !== NONE && !sizes.has(key);
    if (kind === EffectKind.PATCH && isStored && lengthInPlace(engine, record, effect) > 0)
      continue;
    const before = isStored ? engine.pages.dataBytes(record) : (sizes.get(key) ?? 0);
    const size = kind === EffectKind.PATCH ? Math.max(before, endOf(effect)) : before;
    sizes.set(kind === EffectKind.COPY ? targetOf(effect) : key, size);
    if (!superseded.has(effect)) total += size;
  }
  return total;
}

function keyOf({ bytes, keyStart, keyEnd }: DecodedEffect): Bytes {
  return binaryOf(bytes, keyStart, keyEnd);
}

function targetOf({ bytes, argumentStart, argumentEnd }: DecodedEffect): Bytes {
  return binaryOf(bytes, argumentStart, argumentEnd);
}
