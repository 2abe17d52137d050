/**
 * The writes of a unit that the coordinator has evaluated, for the keys of one shard. The shard
 * repeats them on its own overlay, so that it checks them like those of its own commands: against
 * its keys and its memory. See docs/internals/transactions.md#gathered-spans.
 */
import {
  type Bytes,
  binaryOf,
  type CollectionType,
  type CommandArgs,
  type CommandUnit,
  chargeOfTags,
  type DecodedEffect,
  databaseOfStored,
  EffectKind,
  HASH_CLOCK,
  idempotencyCharge,
  isIdempotencyRecord,
  isQuietEffect,
  KEEPS_LOCKS,
  keyOfStored,
  librariesOfEffect,
  OK_REPLY,
  type Reply,
  resultOfRecord,
  type StoredValue,
  tagsOfEffect,
  valueTypes,
  withPool,
} from '@cashe/codec';
import { LimitError } from '../errors.js';
import { BYTES_PER_STEP, STEPS_PER_EDIT } from '../limits.js';
import type { Publication } from './environment.js';
import type { KeyspaceUser } from './open-collection.js';
import type { Overlay } from './overlay.js';
import { admitRecords, type RecordWriter } from './record-room.js';
import { CollectionValue, copyOf, Draft, stringValue, withExpiry } from './values.js';
import { checkCharge, expiryAfter } from './write-limits.js';

/** The error for effects that assume an earlier write which the shard has rejected. */
export const STALE_EFFECTS = 'TRYAGAIN the keys have changed since they were fetched';

export interface Staging {
  readonly effects: readonly DecodedEffect[];
  /** The log format that the effects need. */
  readonly format: number;
  readonly mayUseReserve: boolean;
  /** What to add to each TTL, and to the clock of a hash, to convert them to the shard's time. */
  readonly ttlShiftMs: number;
  readonly clockShiftMs: number;
  readonly publications?: readonly Publication[];
  /** The source of a SCRIPT LOAD. */
  readonly script?: Bytes | undefined;
  /** What its commands have reported to `LoadObserver.written`, apart from the keys of effects. */
  readonly named?: readonly Bytes[] | undefined;
}

/** No request decodes to this class, so a client cannot send effects. */
export class StagedUnit implements CommandUnit {
  readonly commands: readonly CommandArgs[];
  readonly isTransaction = false;
  readonly watches: readonly Bytes[] = [];
  readonly staging: Staging;

  constructor(staging: Staging) {
    this.staging = staging;
    this.commands = [['cashe.staged', `${staging.effects.length}`]];
  }
}

export function replay(
  { staging }: StagedUnit,
  user: KeyspaceUser & RecordWriter & { hasTaken: boolean },
): Reply {
  const { overlay } = user;
  const savepoint = overlay.savepoint();
  const written = new Set<Bytes>();
  user.requireFormat(staging.format, 'commands across shards');
  user.hasTaken = staging.mayUseReserve;
  const { loads } = user.environment;
  for (const key of staging.named ?? []) loads?.written(key);
  for (const effect of staging.effects) {
    const key = binaryOf(effect.bytes, effect.keyStart, effect.keyEnd);
    const argument = binaryOf(effect.bytes, effect.argumentStart, effect.argumentEnd);
    user.charge(STEPS_PER_EDIT + (effect.valueEnd - effect.keyStart) / BYTES_PER_STEP);
    if (effect.kind === EffectKind.FLUSH) user.charge(overlay.flushSteps(effect.first));
    else if (effect.kind !== EffectKind.LIBRARIES) written.add(key);
    if (effect.kind === EffectKind.COPY) written.add(argument);
    if (changesValue(effect)) loads?.written(effect.kind === EffectKind.COPY ? argument : key);
    if (isIdempotencyRecord(key)) {
      // The coordinator does not know this shard's memory, so it has chosen no pool.
      const value = binaryOf(effect.bytes, effect.valueStart, effect.valueEnd);
      const bytes = idempotencyCharge(key.length + value.length);
      const resultBytes = resultOfRecord(value).length;
      const pool = admitRecords(user, savepoint, { key, bytes, resultBytes });
      overlay.putIdempotencyRecord(key, withPool(value, pool), effect.first + staging.ttlShiftMs);
    } else repeat(overlay, staging, effect, key, argument);
  }
  for (const key of written) {
    user.useKey(keyOfStored(key), databaseOfStored(key));
    const value = overlay.lookup(key, false);
    if (value !== undefined && !isIdempotencyRecord(key)) checkCharge(overlay, key, value);
  }
  for (const publication of staging.publications ?? []) overlay.publish(publication);
  if (staging.script !== undefined) user.environment.scripts?.load(staging.script);
  return OK_REPLY;
}

function changesValue(effect: DecodedEffect): boolean {
  return effect.keyEnd > effect.keyStart && effect.kind !== EffectKind.EXPIRE;
}

function repeat(
  overlay: Overlay,
  { clockShiftMs, ttlShiftMs }: Staging,
  effect: DecodedEffect,
  key: Bytes,
  argument: Bytes,
): void {
  const { kind, second } = effect;
  const hasTtl =
    kind === EffectKind.PUT || kind === EffectKind.EXPIRE || kind === EffectKind.CREATE;
  const first = hasTtl && effect.first > 0 ? effect.first + ttlShiftMs : effect.first;
  let value = binaryOf(effect.bytes, effect.valueStart, effect.valueEnd);
  const existing = (what: 'key' | 'string' | 'collection'): StoredValue => {
    const old = overlay.lookup(key, false);
    if (old && (what === 'key' || (old.type === 'string') === (what === 'string'))) return old;
    throw new LimitError(STALE_EFFECTS);
  };
  switch (kind) {
    case EffectKind.PUT:
      overlay.set(key, stringValue(value, expiryAfter(overlay, first)));
      break;
    case EffectKind.UPDATE:
      overlay.set(key, stringValue(value, existing('string').expireAtMs));
      break;
    case EffectKind.PATCH:
      overlay.patch(key, existing('string'), first, value, true);
      return;
    case EffectKind.DELETE:
      existing('key');
      overlay.set(key, null);
      break;
    case EffectKind.EXPIRE:
      overlay.set(key, withExpiry(existing('key'), expiryAfter(overlay, first)));
      break;
    case EffectKind.CREATE: {
      const type = valueTypes[second] as CollectionType;
      const draft = new Draft(overlay.view.emptyMap(type, value !== ''));
      overlay.set(key, new CollectionValue(type, draft, expiryAfter(overlay, first)));
      break;
    }
    case EffectKind.PUT_ELEMENT: {
      const old = existing('collection');
      if (old.type === 'hash' && argument === HASH_CLOCK) value = `${Number(value) + clockShiftMs}`;
      if (isQuietEffect(effect)) overlay.markQuiet(key);
      overlay.editable(key, old).put(argument, value);
      break;
    }
    case EffectKind.DELETE_ELEMENTS: {
      const old = existing('collection');
      if (second > old.elements!.size) throw new LimitError(STALE_EFFECTS);
      overlay.editable(key, old).deleteRange(first, second);
      break;
    }
    case EffectKind.COPY:
      overlay.set(argument, copyOf(existing('key')));
      break;
    case EffectKind.TAG: {
      const old = existing('key');
      overlay.set(key, withExpiry(old, old.expireAtMs), chargeOfTags(tagsOfEffect(effect)));
      break;
    }
    case EffectKind.FLUSH:
      overlay.flush(first, second === KEEPS_LOCKS);
      break;
    case EffectKind.LIBRARIES: {
      // A later change in the same round must build on the table that the store will adopt.
      const table = librariesOfEffect(effect);
      const { version } = overlay.libraries ?? overlay.view.libraries;
      if (table.version > version) overlay.libraries = table;
      break;
    }
    case EffectKind.INVALIDATE_TAG:
      throw new LimitError(STALE_EFFECTS);
  }
  overlay.record(kind, key, argument, value, first, second);
}
