/** Applies effects: the primitive writes that the leader logs in place of Redis commands. */
import {
  type DecodedEffect,
  EffectKind,
  IMPLIED_LOCK,
  isIdempotencyRecordAt,
  isQuietEffect,
  KEEPS_LOCKS,
  type KeySpan,
  librariesOfEffect,
  tagsOfEffect,
} from '@cashe/codec';
import { ElementTree } from '../collections/element-tree.js';
import { createdLayout } from '../collections/layouts.js';
import { StateMachineError } from '../error.js';
import { EVICTIONS_PER_ENTRY_MAX } from '../limits.js';
import { LEGACY_ENTRY_BYTES, TTL_BYTES } from '../record-bytes.js';
import { EditedCollection, OpenCollections } from './collection-edits.js';
import type { Engine } from './engine.js';
import { IMPLIED_HOLDER, UNKNOWN_HOLDER } from './locks.js';
import type { Item } from './pages.js';
import { lengthInPlace, Patches } from './patches.js';
import { NONE, STRING_TYPE } from './records.js';
import { type Content, collectionItem, contentOf, itemFor, type Write } from './written.js';

/**
 * The most that an effect adds to the cache's usage beyond its own size in the log. This does not
 * hold for COPY and PATCH.
 */
const EFFECT_OVERHEAD_BYTES: number = 2 * LEGACY_ENTRY_BYTES + TTL_BYTES;
const noTags: readonly string[] = [];
const noEntries: Uint8Array = new Uint8Array(0);

/**
 * Applies `changes`, each of which holds the effects of one command or transaction and gets one
 * revision. Evicts only after the last change; the leader has checked that they all fit. Throws a
 * StateMachineError if an effect does not match the state.
 */
export function applyChanges(engine: Engine, changes: readonly (readonly DecodedEffect[])[]): void {
  if (changes.length === 0) return;
  let writtenBytes = 0;
  const patches = new Patches(engine, changes);
  const open = new OpenCollections(engine);
  engine.changes?.hold();
  engine.beginEffects();
  const firstKeys = changes.map((effects) => effects[0]);
  for (let index = 0, prefetched = 0; index < changes.length; index++) {
    if (index === prefetched) prefetched = engine.prefetch.next(firstKeys, index, true);
    const effects = changes[index]!;
    engine.revision++;
    for (let at = 0; at < effects.length; ) {
      const end = endOfRun(effects, at);
      writtenBytes +=
        applyRun(engine, patches, open, effects, at, end) + (end - at) * EFFECT_OVERHEAD_BYTES;
      at = end;
    }
  }
  engine.prefetch.forget();
  open.closeAll();
  // Limit the evictions in proportion to the bytes written. Only copying a large collection can
  // need more evictions than that, and later log entries then do the rest.
  engine.endEffects(EVICTIONS_PER_ENTRY_MAX + writtenBytes / LEGACY_ENTRY_BYTES);
  engine.changes?.release();
}

function isElementEffect({ kind }: DecodedEffect): boolean {
  return kind === EffectKind.PUT_ELEMENT || kind === EffectKind.DELETE_ELEMENTS;
}

/**
 * Returns the index after the consecutive effects from `start` on that edit the same collection.
 * They count as one write.
 */
function endOfRun(effects: readonly DecodedEffect[], start: number): number {
  const first = effects[start]!;
  let end = start + 1;
  if (first.kind !== EffectKind.CREATE && !isElementEffect(first)) return end;
  while (end < effects.length && isElementEffect(effects[end]!) && isSameKey(first, effects[end]!))
    end++;
  return end;
}

function isSameKey(one: KeySpan, other: KeySpan): boolean {
  const length = one.keyEnd - one.keyStart;
  if (length !== other.keyEnd - other.keyStart) return false;
  for (let at = 0; at < length; at++) {
    if (one.bytes[one.keyStart + at] !== other.bytes[other.keyStart + at]) return false;
  }
  return true;
}

/** Returns the bytes that were written. */
function applyRun(
  engine: Engine,
  patches: Patches,
  open: OpenCollections,
  effects: readonly DecodedEffect[],
  start: number,
  end: number,
): number {
  const effect = effects[start]!;
  switch (effect.kind) {
    case EffectKind.PUT:
      open.close(effect);
      return put(engine, effect);
    case EffectKind.UPDATE:
      existing(engine, effect, 'string');
      return store(engine, updating(effect), undefined);
    case EffectKind.PATCH:
      return patch(engine, patches, effect);
    case EffectKind.DELETE:
      return remove(engine, open, existing(engine, effect, 'key'));
    case EffectKind.EXPIRE:
      open.close(effect);
      existing(engine, effect, 'key');
      engine.touch(effect, effect.first);
      return 0;
    case EffectKind.CREATE:
      open.close(effect);
      return createCollection(engine, effects, start, end);
    case EffectKind.PUT_ELEMENT:
    case EffectKind.DELETE_ELEMENTS:
      return editCollection(engine, open, effects, start, end);
    case EffectKind.COPY:
      open.closeAll();
      return copy(engine, effect);
    case EffectKind.FLUSH:
      open.closeAll();
      engine.flush(effect.first, effect.second === KEEPS_LOCKS);
      return 0;
    case EffectKind.TAG:
      open.close(effect);
      return retag(engine, effect);
    case EffectKind.INVALIDATE_TAG:
      open.closeAll();
      engine.invalidateTag(tagsOfEffect(effect)[0]!);
      return 0;
    case EffectKind.LIBRARIES:
      engine.libraries.adopt(librariesOfEffect(effect));
      return 0;
  }
}

function existing(
  engine: Engine,
  effect: DecodedEffect,
  what: 'key' | 'string' | 'collection',
): number {
  const record = engine.find(effect, engine.nowMs);
  const isString = record !== NONE && engine.records.typeOf(record) === STRING_TYPE;
  if (record !== NONE && (what === 'key' || isString === (what === 'string'))) return record;
  throw new StateMachineError(`cannot apply effect kind ${effect.kind}: its ${what} is missing`);
}

function store(engine: Engine, write: Write, content: Content | undefined): number {
  engine.set(write, content);
  return write.keyEnd - write.keyStart + write.valueEnd - write.valueStart;
}

function remove(engine: Engine, open: OpenCollections, record: number): number {
  open.discard(record);
  engine.remove(record, 'delete');
  return 0;
}

function put(engine: Engine, effect: DecodedEffect): number {
  if (isIdempotencyRecordAt(effect.bytes, effect.keyStart)) {
    engine.putIdempotencyRecord(effect, effect.first);
    return 0;
  }
  const write = replacing(effect, effect.first, noTags);
  const isImplied = effect.second === IMPLIED_LOCK;
  const isLock = (isImplied || effect.second === 1) && effect.first > 0;
  if (!isLock) return store(engine, write, undefined);
  engine.session = isImplied ? IMPLIED_HOLDER : UNKNOWN_HOLDER;
  return store(engine, { ...write, lock: true }, undefined);
}

function replacing(item: Item, ttlMs: number, tags: readonly string[]): Write {
  return writeOf(item, ttlMs, tags);
}

/** Keeps the key's TTL and tags. */
export function updating(item: Item): Write {
  return writeOf(item, 0, undefined);
}

function writeOf(item: Item, ttlMs: number, tags: readonly string[] | undefined): Write {
  const { bytes, keyStart, keyEnd, valueStart, valueEnd } = item;
  const keepTtl = tags === undefined;
  return {
    bytes,
    keyStart,
    keyEnd,
    valueStart,
    valueEnd,
    ttlMs,
    keepTtl,
    noTtl: true,
    lock: false,
    tags,
  };
}

function patch(engine: Engine, patches: Patches, effect: DecodedEffect): number {
  const record = existing(engine, effect, 'string');
  const editedLength = lengthInPlace(engine, record, effect);
  if (editedLength > 0) {
    engine.set({ ...updating(effect), valueEnd: effect.valueStart + editedLength, patch: effect });
    // The result limits evictions, so it must be the same as on a replica that rewrites the string.
    return effect.keyEnd - effect.keyStart + editedLength;
  }
  const { item, length } = patches.add(record, effect);
  engine.set(updating(item));
  return effect.keyEnd - effect.keyStart + length;
}

function copy(engine: Engine, effect: DecodedEffect): number {
  const record = existing(engine, effect, 'key');
  const key = { bytes: effect.bytes, keyStart: effect.argumentStart, keyEnd: effect.argumentEnd };
  const item = itemWithValueOf(engine, record, key);
  const expireAtMs = engine.expiryOf(record);
  const ttlMs = expireAtMs === 0 ? 0 : expireAtMs - engine.nowMs;
  const write = replacing(item, ttlMs, engine.tags.namesOf(record));
  return store(engine, write, forkedContent(engine, record));
}

/** Rewrites the key, so that its revision is above any earlier invalidation of the new tags. */
function retag(engine: Engine, effect: DecodedEffect): number {
  const record = existing(engine, effect, 'key');
  const tags = tagsOfEffect(effect);
  const write = { ...updating(itemWithValueOf(engine, record, effect)), tags };
  return store(engine, write, forkedContent(engine, record)) + engine.tags.bytesOf(tags);
}

function itemWithValueOf(engine: Engine, record: number, key: KeySpan): Item {
  const { bytes, valueStart, valueEnd } = engine.pages.peek(record);
  const item = itemFor(key, valueEnd - valueStart);
  item.bytes.set(bytes.subarray(valueStart, valueEnd), item.valueStart);
  return item;
}

function forkedContent({ collections, records }: Engine, record: number): Content | undefined {
  const type = records.typeOf(record);
  return type === STRING_TYPE ? undefined : { type, tree: collections.treeOf(record)?.fork() };
}

function createCollection(
  engine: Engine,
  effects: readonly DecodedEffect[],
  start: number,
  end: number,
): number {
  const create = effects[start]!;
  const empty = ElementTree.over(createdLayout(create), noEntries);
  const edited = new EditedCollection(create, empty, engine.collections.memory);
  edited.apply(effects, start + 1, end);
  const elements = edited.settle();
  const write = replacing(collectionItem(create, elements), create.first, noTags);
  engine.set(write, contentOf(create.second, elements));
  return bytesOfRun(effects, start, end);
}

function editCollection(
  engine: Engine,
  open: OpenCollections,
  effects: readonly DecodedEffect[],
  start: number,
  end: number,
): number {
  const first = effects[start]!;
  const record = existing(engine, first, 'collection');
  const edited = open.open(record, first);
  edited.apply(effects, start, end);
  let isQuiet = true;
  for (let at = start; isQuiet && at < end; at++) isQuiet = isQuietEffect(effects[at]!);
  engine.markEdited(record, updating(first), isQuiet);
  // A snapshot is charged for the leaves that an edit copies, one collection at a time.
  // Packing a shrunken tree at once keeps later encodings independent of when it is stored.
  if (engine.list.hasSnapshotPoint || edited.hasShrunk) open.close(first);
  return bytesOfRun(effects, start, end);
}

/** The size of the collection's key and of the elements that are put. */
function bytesOfRun(effects: readonly DecodedEffect[], start: number, end: number): number {
  let bytes = effects[start]!.keyEnd - effects[start]!.keyStart;
  for (let at = start; at < end; at++) {
    const { kind, argumentStart, argumentEnd, valueStart, valueEnd } = effects[at]!;
    if (kind === EffectKind.PUT_ELEMENT)
      bytes += argumentEnd - argumentStart + valueEnd - valueStart;
  }
  return bytes;
}
