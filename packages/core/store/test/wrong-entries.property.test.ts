// Any entry that decodes must also apply without throwing: entries from peers are validated only by
// decoding, and must not be able to crash a node later. Applies random logs of corrupted entries
// and of entries that no leader would write.
import {
  COUNT_MAX,
  COUNT_MIN,
  CodecError,
  type ControlOp,
  changeableSettings,
  encodeTransaction,
  keySpanOf,
  ofClear,
  opFor,
  provided,
  returningPrevious,
  type SettingRule,
  settingRules,
  stepError,
  tagged,
} from '@cashe/codec';
import { encodeEntry } from '@cashe/store';
import { describe, it } from '@jest/globals';
import * as fc from 'fast-check';
import { damage } from '../../codec/test/support/arbitraries.js';
import { checkInvariants, decodeForApply } from '../src/index.js';
import { batchOf, Driver, headerOf } from './support/driver.js';
import { holds } from './support/holds.js';

/** Small numbers, which are likely to match an existing id or revision, and very large numbers. */
const strange = fc.oneof(fc.nat(6), fc.nat(6), fc.maxSafeNat(), fc.constant(2 ** 53 - 1));
const word = fc.oneof(fc.nat(6), fc.integer({ min: 0, max: 2 ** 32 - 1 }));
const name = fc.constantFrom('', 'a', 'b', 'client/one');
/** Keys that share a hash tag, so that they may be in one transaction. */
const key = fc.constantFrom('{t}a', '{t}b', '{t}c');
const value = fc.oneof(
  fc.constantFrom('7', '-9007199254740991', '9223372036854775807', '1e3'),
  fc.string(),
);
const set = fc
  .tuple(key, value, strange)
  .map(([one, text, ttlMs]) => opFor.set(one, new TextEncoder().encode(text), ttlMs));
const count = fc.oneof(strange, fc.maxSafeInteger(), fc.bigInt(COUNT_MIN, COUNT_MAX));
const step = fc
  .record({ by: count, initial: count, min: count, max: count }, { requiredKeys: [] })
  .filter((specified) => stepError(specified) === undefined);
const increment = fc
  .tuple(key, step, strange)
  .map(([one, specified, ttlMs]) => opFor.increment(one, specified, ttlMs));
const touch = fc.tuple(key, strange).map(([one, ttlMs]) => opFor.touch(one, ttlMs));
const remove = key.map((one) => opFor.delete(one));
const condition = fc.record(
  { key, exists: fc.boolean(), revision: strange, version: strange },
  { requiredKeys: ['key', 'exists'] },
);
const steps = fc.uniqueArray(fc.oneof(set, increment, touch, remove), {
  selector: ({ key: one }) => one,
});
const transaction = fc
  .record({ conditions: fc.array(condition, { minLength: 1, maxLength: 2 }), ops: steps })
  .map(({ conditions, ops }) => {
    const bytes = encodeTransaction({ conditions, ops, elseOps: ops });
    return opFor.transaction(conditions[0]?.key ?? '', bytes);
  });
const op = fc.oneof(
  set,
  increment,
  touch,
  remove,
  transaction,
  key.map((one) => opFor.set(one, new Uint8Array(1), 0, true)),
  fc.tuple(set, fc.uniqueArray(name.filter(Boolean))).map(([one, tags]) => tagged(one, tags)),
  name.filter(Boolean).map((one) => opFor.invalidateTag(one)),
  fc.tuple(key, strange).map(([one, ttlMs]) => opFor.getAndTouch(one, ttlMs)),
  fc.tuple(fc.oneof(set, remove), strange).map(([one, revision]) => {
    return returningPrevious(provided(one, { ifRevision: Math.max(1, revision) }));
  }),
  remove.map(ofClear),
);
const batch = fc.record({
  session: strange,
  sequence: strange,
  firstOutstanding: strange,
  crc: fc.nat(1),
  principal: name,
  ops: fc.array(op, { minLength: 1, maxLength: 3 }),
});
const addresses = { nodeUid: name, clientAddress: name, raftAddress: name };
const settingsChanges = fc.record(
  Object.fromEntries(changeableSettings.map((one) => [one, valueFor(settingRules[one])])),
  { requiredKeys: [] },
);
function valueFor(rule: SettingRule): fc.Arbitrary<number | string> {
  if (rule.kind === 'choice') return fc.constantFrom(...rule.choices);
  if (rule.kind === 'text') return fc.constantFrom('', 'a* b, db=1', '*');
  return rule.max > 0xffffffff ? strange : word;
}
const control: fc.Arbitrary<ControlOp> = fc.oneof(
  fc.record({ kind: fc.constant('openSession' as const), owner: name }),
  fc.record({ kind: fc.constant('openSession' as const), owner: fc.constant('client/one') }),
  fc.record({ kind: fc.constant('closeSession' as const), session: strange, principal: name }),
  fc.record({
    kind: fc.constant('addNode' as const),
    nodeId: name,
    ...addresses,
    formatVersionMax: word,
    zone: name,
  }),
  fc.record({
    kind: fc.constant('updateNode' as const),
    ...addresses,
    formatVersionMax: word,
    leaving: fc.boolean(),
    cordoned: fc.option(fc.boolean(), { nil: undefined }),
    zone: fc.option(name, { nil: undefined }),
  }),
  fc.record({ kind: fc.constant('removeNode' as const), nodeUid: name }),
  fc.record({ kind: fc.constant('barNode' as const), nodeId: name, barred: fc.boolean() }),
  fc.record({
    kind: fc.constant('placeReplica' as const),
    group: fc.nat(3),
    nodeUid: name,
    leaves: fc.nat(9),
  }),
  fc.record({ kind: fc.constant('dropReplica' as const), group: fc.nat(3), replicaId: fc.nat(9) }),
  fc.record({
    kind: fc.constant('changeSettings' as const),
    changes: settingsChanges,
    revision: strange,
  }),
);
const entry = fc
  .record({
    clusterTimeMs: strange,
    restartLeases: fc.boolean(),
    recencyHints: fc.array(key.map(keySpanOf), { maxLength: 2 }),
    control,
    batches: fc.array(batch, { maxLength: 2 }),
    isControl: fc.boolean(),
  })
  .map(({ batches, isControl, control: one, ...header }) => {
    if (isControl)
      return encodeEntry({ header: headerOf({ ...header, control: one }), batches: [] });
    const envelopes = batches.map(({ ops, ...envelope }) => {
      return { ...envelope, opCount: ops.length, rejections: [] };
    });
    const bytes = batches.map(({ ops }) => batchOf(ops));
    return encodeEntry({ header: headerOf({ ...header, envelopes }), batches: bytes });
  });

describe('a state machine', () => {
  it.each([0, 1])('applies every entry that can be decoded, in group %i', (group) => {
    holds(
      fc.property(fc.array(entry, { minLength: 1, maxLength: 60 }), (log) => {
        const { machine } = new Driver({}, { groupId: group });
        for (const [at, data] of log.entries()) machine.apply(at + 1, data, undefined);
        checkInvariants(machine);
      }),
      { numRuns: 300 },
    );
  });

  it('applies a corrupt entry that decodes, and rejects others unchanged', () => {
    const damaged = fc.tuple(entry, damage).map(([data, change]) => change(data));
    const log = fc.array(fc.oneof(entry, damaged), { minLength: 1, maxLength: 60 });
    holds(
      fc.property(log, (entries) => {
        const { machine } = new Driver();
        for (const data of entries) {
          if (isReadable(data)) machine.apply(machine.appliedIndex + 1, data, undefined);
        }
        checkInvariants(machine);
      }),
      { numRuns: 300 },
    );
  });
});

function isReadable(data: Uint8Array): boolean {
  try {
    decodeForApply(data);
    return true;
  } catch (error) {
    if (error instanceof CodecError) return false;
    throw error;
  }
}
