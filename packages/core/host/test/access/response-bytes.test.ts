// A write is charged in advance for the response that its session may have to cache. Checks that
// this estimate covers what the real state machine caches for ops that fail or return data.
import {
  DecodedOp,
  encodeTransaction,
  FORMAT_VERSION,
  initialSettings,
  type Op,
  OpsEncoder,
  openPolicy,
  opFor,
  provided,
  returningPrevious,
} from '@cashe/codec';
import { createStore, encodeEntry, type StateMachine } from '@cashe/store';
import { expect, it } from '@jest/globals';
import { responseBytesMax } from '../../src/access/session-quotas.js';

const word = opFor.set('k', Buffer.from('seven'));
const transaction = (ops: readonly Op[]): Op => {
  return opFor.transaction('k', encodeTransaction({ conditions: [], ops, elseOps: [] }));
};
const header = {
  formatVersion: FORMAT_VERSION,
  clusterTimeMs: 0,
  restartLeases: false,
  recencyHints: [],
};

/** The bytes that a session grows by after running the op on a key with a non-numeric value. */
function cachedBytes(store: StateMachine, op: Op): number {
  const control = { kind: 'openSession', owner: 'o' } as const;
  const open = { header: { ...header, envelopes: [], digest: undefined, control }, batches: [] };
  store.apply(1, encodeEntry(open), undefined);
  const sizes = [word, op].map((one, at) => {
    const encoder = new OpsEncoder();
    encoder.add(one);
    const numbers = { session: 1, sequence: at + 1, firstOutstanding: 1, crc: at };
    const envelope = { ...numbers, principal: 'o', opCount: 1, rejections: [] };
    const batches = [encoder.finish(new Uint8Array(8))];
    const batchHeader = { ...header, envelopes: [envelope], digest: undefined, control: undefined };
    store.apply(at + 2, encodeEntry({ header: batchHeader, batches }), undefined);
    return store.stats().sessionBytes;
  });
  return (sizes[1] ?? 0) - (sizes[0] ?? 0);
}

it.each<[string, Op]>([
  ['a set whose condition does not hold', provided(word, { ifAbsent: true })],
  ['a delete of nothing', opFor.delete('none')],
  ['an increment', opFor.increment('n', {}, 5)],
  ['an increment of a non-number', opFor.increment('k', {})],
  ['a transaction that reads', transaction([opFor.get('k'), opFor.get('k')])],
  ['a transaction that is rejected', transaction([opFor.increment('k', {})])],
  ['a write that returns the previous value', returningPrevious(word)],
])('%s costs no more than was charged', (_name, op) => {
  const genesis = { groupId: 0, groupCount: 1, hashSeed: 1, nodes: [], access: openPolicy };
  const store = createStore({ ...genesis, settings: initialSettings });
  const bytes = cachedBytes(store, op);
  expect(bytes).toBeGreaterThan(48);
  expect(responseBytesMax([DecodedOp.of(op)], 0, store)).toBeGreaterThanOrEqual(bytes);
});
