import {
  FORMAT_VERSION,
  initialSettings,
  OpsEncoder,
  openPolicy,
  opFor,
  SLOT_COUNT,
} from '@cashe/codec';
import { encodeEntry } from '@cashe/store';
import { expect, it } from '@jest/globals';
import { SlotsBetween } from '../../src/reference/reference-slots.js';
import { ReferenceStore } from '../../src/reference/reference-store.js';

/** Returns a function that applies the next entry of a new group. */
function groupOf(group, between, effects = []) {
  const store = new ReferenceStore(
    { group, groupCount: 1, settings: initialSettings, access: openPolicy, between },
    { onEffect: ({ kind, key }) => effects.push(`${kind} ${key}`), onExecuted: () => undefined },
  );
  const empty = { clusterTimeMs: 0, restartLeases: false, envelopes: [], recencyHints: [] };
  let index = 0;
  return (fields, batches = []) => {
    const header = { formatVersion: FORMAT_VERSION, ...empty, ...fields };
    store.apply(++index, encodeEntry({ header, batches }));
  };
}

function move(step, group) {
  const revision = step === 'open' ? 2 : 0;
  const slots = { first: 0, end: SLOT_COUNT, attempt: 1, portions: 0, revision };
  return { control: { kind: 'moveSlots', step, group, ...slots } };
}

/** Migrates all slots without their one key, which has a TTL of 100 ms. */
function migrateIn(durationMs) {
  const [between, effects] = [new SlotsBetween(), []];
  const [source, target] = [groupOf(0, between), groupOf(1, between, effects)];
  const ops = new OpsEncoder();
  ops.add(opFor.set('k', Buffer.from('v'), 100));
  const envelope = { session: 1, sequence: 1, firstOutstanding: 1, crc: 0, principal: '' };
  source({ control: { kind: 'openSession', owner: '' } });
  source({ envelopes: [{ ...envelope, opCount: 1, rejections: [] }] }, [
    ops.finish(new Uint8Array(8)),
  ]);
  target(move('take', 0));
  source(move('give', 1));
  source({ clusterTimeMs: durationMs });
  target(move('open', 0));
  return effects;
}

it('reports a key that a migration lost', () => {
  expect(() => migrateIn(50)).toThrow('k was lost in a migration');
});

it('accepts the loss of a key that the source removed in transit', () => {
  expect(migrateIn(200)).toEqual(['evict k']);
});
