import { FORMAT_VERSION } from '@cashe/codec';
import { encodeEntry } from '@cashe/store';
import { expect, it, jest } from '@jest/globals';
import { trackRecordedFormat } from '../../src/membership/recorded-format.js';

const [own, other] = ['a'.repeat(32), 'b'.repeat(32)];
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

const storeAt = (appliedIndex: number, formatVersionMax: number) => ({
  appliedIndex,
  nodes: () => [{ nodeUid: own, formatVersionMax }],
});

/** A replica that has applied up to index 5, with format 20 in its record. */
function restarted(entries: object[]) {
  const unapplied = jest.fn(() => entries.map((entry, at) => ({ ...entry, index: 6 + at })));
  return { raft: { unapplied }, store: storeAt(5, 20) };
}

it.each([
  ['the applied record', [noop], 20],
  ['an unapplied update', [noop, update(own, 23), noop], 23],
  ['the last update, which may be a downgrade', [update(own, 23), update(own, 22)], 22],
  ['an update before one that keeps the format', [update(own, 23), update(own, 0)], 23],
  ["the record, despite another node's update", [update(other, 23)], 20],
])('takes the format from %s', (_, entries, format) => {
  expect(trackRecordedFormat(restarted(entries), own)()).toBe(format);
});

it('is 0 for a node without a record', () => {
  expect(trackRecordedFormat(restarted([]), other)()).toBe(0);
});

it("follows the record once the update's index is applied, and reads the log only once", () => {
  const meta = restarted([noop, update(own, 23)]);
  const format = trackRecordedFormat(meta, own);
  meta.store = storeAt(6, 20);
  expect(format()).toBe(23);
  meta.store = storeAt(7, 22);
  expect(format()).toBe(22);
  expect(meta.raft.unapplied).toHaveBeenCalledTimes(1);
});
