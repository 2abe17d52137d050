/**
 * Divides the effects of one pass among the shards. A COPY between two of them becomes writes.
 *
 * Such a COPY names a key that the receiving shard does not have, so that shard gets the writes of
 * the key's value, TTL and tags instead.
 */
import {
  type Bytes,
  COMPACT_MARK,
  EffectKind,
  type EffectList,
  encodeTags,
  HASH_CLOCK,
  isShardWide,
  NewEffect,
  type StoredValue,
  type ValueType,
  valueTypes,
} from '@cashe/codec';
import { STEPS_PER_EDIT } from '@cashe/commands';
import type { FetchedView, Footprint } from './fetched-view.js';

/** A key's value at the time of a COPY. */
interface Copied {
  readonly type: ValueType;
  readonly ttlMs: number;
  /** A string, or each element followed by its value. */
  readonly items: readonly Bytes[];
}

/** The encoding of an element's effect in addition to its key and data. */
const EFFECT_BYTES = 16;

export class EffectRoutes {
  /** What the copies between shards add to the effects. */
  copiedBytes = 0;
  readonly #view: FetchedView;
  readonly #copies = new Map<NewEffect, Copied>();
  /** The encoded tags of the keys that the divided effects have replaced or tagged. */
  readonly #tags = new Map<Bytes, Bytes>();

  constructor(view: FetchedView) {
    this.#view = view;
  }

  /**
   * Keeps the value if the effect crosses shards. Returns false instead if `copiedBytes` would
   * exceed `bytesMax`.
   */
  copied(
    effect: NewEffect,
    value: StoredValue,
    charge: (steps: number) => void,
    bytesMax: number,
  ): boolean {
    const view = this.#view;
    const { key, argument: target } = effect.strings;
    const [from, to] = [view.groupOf(key), view.groupOf(target)];
    if (from === undefined || to === undefined || from === to) return true;
    const { dataBytes, elements, expireAtMs, type } = value;
    const size = elements?.size ?? 0;
    const bytes = dataBytes + size * (target.length + EFFECT_BYTES);
    if (this.copiedBytes + bytes > bytesMax) return false;
    this.copiedBytes += bytes;
    const items = elements?.range(0, size) ?? [value.value];
    charge(size * STEPS_PER_EDIT);
    if (type === 'hash' && items[0] === HASH_CLOCK) {
      items[1] = `${Number(items[1]) - view.clock.extensionOf(to, 'field')}`;
    }
    const leftMs = expireAtMs - view.nowMs + view.clock.extensionOf(to, 'key');
    this.#copies.set(effect, { type, ttlMs: expireAtMs === 0 ? 0 : leftMs, items });
    return true;
  }

  /** Must be called for each unit of the pass in order, once all written keys are fetched. */
  divide(effects: EffectList, { flushed, groups }: Footprint): Map<number, NewEffect[]> {
    const parts = new Map<number, NewEffect[]>();
    for (const effect of effects) {
      if (isShardWide(effect)) {
        for (const group of flushed?.keys() ?? groups) {
          // An effect can be encoded only once.
          const { first, kind, second, strings } = effect;
          const copy = new NewEffect(kind, '', '', strings.value, first, second);
          parts.set(group, [...(parts.get(group) ?? []), copy]);
        }
        continue;
      }
      const { kind } = effect;
      const { key, argument, value } = effect.strings;
      const written = kind === EffectKind.COPY ? argument : key;
      if (kind === EffectKind.COPY) this.#tags.set(written, this.#tagsOf(key));
      else if (kind === EffectKind.TAG) this.#tags.set(key, value);
      else if (kind === EffectKind.PUT || kind === EffectKind.CREATE) this.#tags.set(key, '');
      const group = this.#view.groupOf(written)!;
      const part = parts.get(group) ?? [];
      parts.set(group, part);
      const copied = this.#copies.get(effect);
      if (copied === undefined) part.push(effect);
      else this.#write(written, copied, part);
    }
    return parts;
  }

  #tagsOf(key: Bytes): Bytes {
    return this.#tags.get(key) ?? encodeTags(this.#view.lookup(key)?.metadata?.().tags ?? []);
  }

  #write(key: Bytes, { items, ttlMs, type }: Copied, part: NewEffect[]): void {
    if (type === 'string') part.push(new NewEffect(EffectKind.PUT, key, '', items[0]!, ttlMs, 0));
    else {
      const number = valueTypes.indexOf(type);
      part.push(new NewEffect(EffectKind.CREATE, key, '', COMPACT_MARK, ttlMs, number));
      for (let at = 0; at < items.length; at += 2) {
        part.push(new NewEffect(EffectKind.PUT_ELEMENT, key, items[at]!, items[at + 1]!, 0, 0));
      }
    }
    const tags = this.#tagsOf(key);
    if (tags !== '') part.push(new NewEffect(EffectKind.TAG, key, '', tags, 0, 0));
  }
}
