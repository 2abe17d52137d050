import {
  BASE_FORMAT,
  type Bytes,
  bytesField,
  bytesOfBinary,
  Code,
  DATABASE_COUNT,
  EffectKind,
  encodeTags,
  IMPLIED_LOCK,
  KEEPS_LOCKS,
  valueTypes,
} from '@cashe/codec';
import { encodeEffect } from '../../../codec/test/support/encode-effect.js';
import type { StateMachine } from '../../src/index.js';
import type { Driver } from './driver.js';

export const effectFor = {
  put: (key: Bytes, value: Bytes, ttlMs = 0) =>
    encodeEffect(EffectKind.PUT, key, '', value, ttlMs, 0),
  lock: (key: Bytes, value: Bytes, ttlMs: number, isImplied: boolean) =>
    encodeEffect(EffectKind.PUT, key, '', value, ttlMs, isImplied ? IMPLIED_LOCK : 1),
  update: (key: Bytes, value: Bytes) => encodeEffect(EffectKind.UPDATE, key, '', value, 0, 0),
  patch: (key: Bytes, offset: number, value: Bytes) =>
    encodeEffect(EffectKind.PATCH, key, '', value, offset, 0),
  delete: (key: Bytes) => encodeEffect(EffectKind.DELETE, key, '', '', 0, 0),
  expire: (key: Bytes, ttlMs: number) => encodeEffect(EffectKind.EXPIRE, key, '', '', ttlMs, 0),
  create: (key: Bytes, type: string, ttlMs = 0, mark = '') =>
    encodeEffect(EffectKind.CREATE, key, '', mark, ttlMs, valueTypes.indexOf(type as 'hash')),
  putElement: (key: Bytes, element: Bytes, value: Bytes) =>
    encodeEffect(EffectKind.PUT_ELEMENT, key, element, value, 0, 0),
  deleteElements: (key: Bytes, start: number, end: number) =>
    encodeEffect(EffectKind.DELETE_ELEMENTS, key, '', '', start, end),
  copy: (key: Bytes, to: Bytes) => encodeEffect(EffectKind.COPY, key, to, '', 0, 0),
  tag: (key: Bytes, tags: readonly string[]) =>
    encodeEffect(EffectKind.TAG, key, '', encodeTags(tags), 0, 0),
  flush: (database: number, keepsLocks = false) =>
    encodeEffect(EffectKind.FLUSH, '', '', '', database, keepsLocks ? KEEPS_LOCKS : 0),
};

/** Applies a round. Each argument is the effects of one change. */
export function commit(driver: Driver, ...changes: readonly (readonly Bytes[])[]): void {
  commitIn(BASE_FORMAT, driver, changes);
}

export function commitIn(formatVersion: number, driver: Driver, changes: Bytes[][]): void {
  if (driver.session === 0) throw new Error('open a session first');
  driver.sequence++;
  const joined = changes.map((effects) => bytesField(2, effects.join(''))).join('');
  const batch = bytesOfBinary(bytesField(1, bytesField(1, '') + joined));
  const evaluatedAfter = driver.machine.appliedIndex;
  const envelopes = [driver.envelope({})];
  const { responses } = driver.entry({ formatVersion, evaluatedAfter, envelopes }, [batch]);
  if (responses[0]?.code !== Code.OK) throw new Error('the round was rejected');
}

/** The effects that create a hash with `size` numbered fields. */
export function largeHash(key: Bytes, size: number, ttlMs = 0): Bytes[] {
  const effects = [effectFor.create(key, 'hash', ttlMs)];
  for (let at = 0; at < size; at++) effects.push(effectFor.putElement(key, numbered(at), 'value'));
  return effects;
}

export function numbered(number: number): Bytes {
  return String(number).padStart(8, '0');
}

/** Describes every live key, as found by scans. */
export function contentsOf(machine: StateMachine, atMs = 0): Record<Bytes, string> {
  const view = machine.keyView(atMs);
  const contents: Record<Bytes, string> = {};
  for (let database = 0; database < DATABASE_COUNT; database++) {
    let cursor = 0;
    do {
      const page = view.scan(database, cursor, 5);
      for (const key of page.keys) {
        const stored = view.lookup(key, false)!;
        const { elements, expireAtMs, type, value } = stored;
        const items = elements?.range(0, elements.size) ?? [value];
        contents[key] = described(type, expireAtMs, items, stored.metadata?.().tags);
      }
      ({ cursor } = page);
    } while (cursor !== 0);
  }
  return contents;
}

export function described(
  type: string,
  expireAtMs: number,
  items: readonly Bytes[],
  tags: readonly string[] = [],
): string {
  return `${[type, ...tags].join(' #')} until ${expireAtMs}: ${items.join()}`;
}
