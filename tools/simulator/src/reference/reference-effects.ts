/**
 * Applies effects to the reference cache. Effects are the writes that the leader logs after it has
 * run a Redis command.
 */
import {
  type Bytes,
  binaryOf,
  type DecodedEffect,
  EffectKind,
  KEEPS_LOCKS,
  opFor,
  tagsOfEffect,
} from '@cashe/codec';
import { fail } from '../run/failure.js';
import { IMPLIED_HOLDER, type ReferenceCache, type ReferenceRecord } from './reference-cache.js';
import { type Elements, withElement, withoutRanks } from './reference-elements.js';

interface PlainEffect {
  readonly kind: EffectKind;
  readonly key: Bytes;
  readonly argument: Bytes;
  readonly value: Bytes;
  readonly first: number;
  readonly second: number;
  readonly tags: readonly string[];
}

/** Applies the effects of one command or transaction under one revision, and evicts nothing. */
export function applyEffects(
  cache: ReferenceCache,
  decoded: readonly DecodedEffect[],
  beforeFlush: (database: number) => void,
): void {
  const effects = decoded.map(plainOf);
  cache.withoutEviction(() => {
    for (let effect = effects.shift(); effect !== undefined; effect = effects.shift()) {
      if (effect.kind === EffectKind.FLUSH) beforeFlush(effect.first);
      apply(cache, effect, effects);
    }
  });
}

/**
 * Applies one logged write. If it edits a collection, the directly following edits of that
 * collection are taken from `later` and applied too, since watchers see them as one change.
 */
function apply(cache: ReferenceCache, effect: PlainEffect, later: PlainEffect[]): void {
  const { kind, key, argument, value, first } = effect;
  const ttl = { ttlMs: first, expireAtMs: first === 0 ? 0 : cache.nowMs + first };
  const existing = (): ReferenceRecord => {
    return cache.liveRecordOf(key) ?? fail(`an effect of kind ${kind} names the missing ${key}`);
  };
  const edited = (before: Elements): Elements => {
    let elements = edit(before, effect);
    while (later[0]?.key === key && isEdit(later[0])) {
      elements = edit(elements, later.shift() as PlainEffect);
    }
    return elements;
  };
  switch (kind) {
    case EffectKind.PUT:
      cache.put(key, { value, tags: [], ...ttl }, [undefined, 0, IMPLIED_HOLDER][effect.second]);
      break;
    case EffectKind.UPDATE:
      cache.put(key, { ...existing(), value });
      break;
    case EffectKind.PATCH: {
      const old = existing();
      const head = old.value.padEnd(first, '\0').slice(0, first) + value;
      cache.put(key, { ...old, value: head + old.value.slice(head.length) });
      break;
    }
    case EffectKind.DELETE:
      existing();
      cache.execute(opFor.delete(key));
      break;
    case EffectKind.EXPIRE:
      cache.retime(key, { ...existing(), ...ttl });
      break;
    case EffectKind.CREATE:
      cache.put(key, { value: '', elements: edited([]), type: effect.second, tags: [], ...ttl });
      break;
    case EffectKind.PUT_ELEMENT:
    case EffectKind.DELETE_ELEMENTS: {
      const old = existing();
      const elements = edited(old.elements ?? fail(`an effect edits the string ${key}`));
      cache.put(key, { ...old, elements });
      break;
    }
    case EffectKind.COPY: {
      const old = existing();
      cache.put(argument, { ...old, ttlMs: Math.max(0, old.expireAtMs - cache.nowMs) });
      break;
    }
    case EffectKind.FLUSH:
      cache.flush(first, effect.second === KEEPS_LOCKS);
      break;
    case EffectKind.TAG:
      cache.put(key, { ...existing(), tags: effect.tags });
      break;
    case EffectKind.INVALIDATE_TAG:
      cache.execute(opFor.invalidateTag(effect.tags[0] ?? ''));
  }
}

function isEdit({ kind }: PlainEffect): boolean {
  return kind === EffectKind.PUT_ELEMENT || kind === EffectKind.DELETE_ELEMENTS;
}

function edit(elements: Elements, { kind, argument, value, first, second }: PlainEffect): Elements {
  if (kind === EffectKind.PUT_ELEMENT) return withElement(elements, argument, value);
  return kind === EffectKind.DELETE_ELEMENTS ? withoutRanks(elements, first, second) : elements;
}

function plainOf(effect: DecodedEffect): PlainEffect {
  const { bytes, kind, first, second } = effect;
  const key = binaryOf(bytes, effect.keyStart, effect.keyEnd);
  const argument = binaryOf(bytes, effect.argumentStart, effect.argumentEnd);
  const value = binaryOf(bytes, effect.valueStart, effect.valueEnd);
  const hasTags = kind === EffectKind.TAG || kind === EffectKind.INVALIDATE_TAG;
  return { kind, key, argument, value, first, second, tags: hasTags ? tagsOfEffect(effect) : [] };
}
