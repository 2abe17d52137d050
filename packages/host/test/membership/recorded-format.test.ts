import { FORMAT_VERSION } from '@cashe/codec';
import { encodeEntry } from '@cashe/store';
import { expect, it } from '@jest/globals';
import { recordedFormat } from '../../src/membership/recorded-format.js';

const [own, other] = ['a'.repeat(32), 'b'.repeat(32)];
const store = { nodes: () => [{ nodeUid: own, formatVersionMax: 20 }] };
const noop = { kind: 'noop', data: new Uint8Array() };

function update(nodeUid: string, formatVersionMax: number) {
  const kept = { clientAddress: '', raftAddress: '', leaving: false };
  const header = {
    formatVersion: FORMAT_VERSION,
    clusterTimeMs: 0,
    restartLeases: false,
    envelopes: [],
    recencyHints: [],
    digest: undefined,
    control: { kind: 'updateNode', nodeUid, formatVersionMax, ...kept },
  };
  return { kind: 'normal', data: encodeEntry({ header, batches: [] }) };
}

it.each([
  ['the applied record', [noop], 20],
  ['an unapplied update', [noop, update(own, 23), noop], 23],
  ['the last update, which may be a downgrade', [update(own, 23), update(own, 22)], 22],
  ['an update before one that keeps the format', [update(own, 23), update(own, 0)], 23],
  ["the record, despite another node's update", [update(other, 23)], 20],
])('takes the format from %s', (_, entries, format) => {
  expect(recordedFormat({ raft: { unapplied: () => entries }, store }, own)).toBe(format);
});

it('is 0 for a node without a record', () => {
  expect(recordedFormat({ raft: { unapplied: () => [] }, store }, other)).toBe(0);
});
