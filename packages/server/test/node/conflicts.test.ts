import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { Conflicts } from '../../src/node/history/conflicts.js';

const history = (clusterId, nodeId, ids, recoveries = 0) => ({
  clusterId,
  nodeId,
  nodeUid: clusterId + nodeId,
  clientAddress: `${nodeId}:3000`,
  members: ids.map((id) => ({ nodeId: id, nodeUid: clusterId + id })),
  keys: 1,
  recoveries,
  hasLeader: true,
});

function nodeWith(own, { isAlone = false, isKept = false, stored = [], files = new Set() } = {}) {
  const node = { nowMs: 0, stored, stops: 0, errors: [], conflicts: undefined };
  node.conflicts = new Conflicts(stored, {
    dataDir: 'data',
    log: { error: (text) => node.errors.push(text), warn: (text) => node.errors.push(text) },
    isKept,
    nowMs: () => node.nowMs,
    own: () => own,
    isAlone: () => isAlone,
    isNew: () => true,
    hasMemberAt: () => false,
    formerQuorum: () => 2,
    exists: (file) => files.has(file),
    store: async (conflicts) => void Object.assign(node, { stored: conflicts }),
    stop: () => node.stops++,
  });
  return node;
}

const meetings = {
  dialled: (conflicts, other) => conflicts.onDialled(other, 'a'),
  reusedAddress: (conflicts, other) => conflicts.onDialled(other, 'z'),
  notice: (conflicts, other) => conflicts.onFormerCluster(other),
  seed: (conflicts, other) => conflicts.onContact(other, 'b:3000'),
};

it('reports every other cluster, and stops only a lone node, which stores that', () => {
  const meeting = fc.tuple(fc.constantFrom(...Object.keys(meetings)), fc.nat(99));
  const series = fc.array(meeting, { minLength: 1, maxLength: 60, size: 'max' });
  fc.assert(
    fc.property(fc.boolean(), fc.boolean(), series, (isAlone, isKept, met) => {
      const node = nodeWith(history('own', 'a', ['a']), { isAlone, isKept });
      for (const [how, n] of met) meetings[how](node.conflicts, history(`c${n}`, 'b\x1b', ['b']));
      const stops = isAlone && !isKept && met.some(([how]) => how !== 'reusedAddress');
      expect(node.stops).toBe(Number(stops));
      expect(node.stored.map(({ kind }) => kind)).toEqual(stops ? ['stray'] : []);
      expect(node.errors[0]).toMatch(/^CLUSTER_MISMATCH[ -~]*$/);
      const clusters = new Set(met.map(([, n]) => n)).size;
      if (!stops) expect(node.conflicts.current()).toHaveLength(Math.min(clusters, 16));
      node.nowMs += 60_000;
      expect(node.conflicts.current()).toEqual([]);
    }),
  );
});

it('does not report that a cluster of several nodes has reused an address under another id', () => {
  const { conflicts } = nodeWith(history('own', 'a', ['a', 'c']));
  meetings.reusedAddress(conflicts, history('other', 'b', ['b', 'z']));
  expect(conflicts.current()).toEqual([]);
  meetings.dialled(conflicts, history('other', 'b', ['a', 'b']));
  expect(conflicts.current()).toHaveLength(1);
});

it.each([
  ['a member', history('c', 'b', ['a', 'b'], 1), 0, 0],
  ['a node that has just left', history('c', 'x', ['a', 'b', 'x'], 1), 0, 0],
  ['an old node without a majority', { ...history('c', 'x', ['a', 'x']), hasLeader: false }, 0, 0],
  ['the old majority', history('c', 'x', ['a', 'x', 'y']), 1, 1],
  ['another recovered node', history('c', 'x', ['x'], 1), 1, 1],
])('compares a recovered cluster with %s', (_, other, reported, remembered) => {
  const own = history('c', 'a', ['a', 'b'], 1);
  const node = nodeWith(own);
  node.conflicts.onContact(other);
  expect(node.conflicts.current()).toHaveLength(reported);
  const { stored } = node;
  expect(nodeWith(own, { stored }).conflicts.current()).toHaveLength(remembered);
  expect(nodeWith(own, { stored, isKept: true }).stored).toEqual([]);
});

describe('former members whose logs are unknown', () => {
  const own = history('c', 'a', ['a'], 1);
  const [x, y] = ['x', 'y'].map((id) => history('c', id, ['a', 'x', 'y']));

  it('are reported once a majority has run, even with a restart in between', () => {
    const before = nodeWith(own);
    before.conflicts.onOutdated(x, false);
    expect(before.conflicts.current()).toEqual([]);
    const { conflicts } = nodeWith(own, { stored: before.stored });
    conflicts.onOutdated(y, false);
    expect(conflicts.current().map(({ nodeId }) => nodeId)).toEqual(['x', 'y']);
  });

  it('stay reported once one has been confirmed', () => {
    const node = nodeWith(own);
    for (const isConfirmed of [false, true, false]) node.conflicts.onOutdated(x, isConfirmed);
    expect(nodeWith(own, { stored: node.stored }).conflicts.current()).toHaveLength(1);
  });

  it.each([
    [['foreign'], 0],
    [['foreign', 'foreign'], 2],
    [['split'], 1],
  ])('include those that 0.12.0 stored: %j', (kinds, reported) => {
    const stored = kinds.map((kind, n) => {
      return { kind, nodeId: `n${n}`, clientAddress: `n${n}:3000`, text: 'CLUSTER_MISMATCH' };
    });
    const node = nodeWith(own, { stored });
    expect(node.conflicts.current()).toHaveLength(reported);
    expect([node.stored, node.errors.length]).toEqual([stored, stored.length]);
  });
});

it('reports each saved replica from before it is saved until its file is gone', async () => {
  const [own, files] = [history('c', 'a', ['a', 'b']), new Set()];
  const node = nodeWith(own, { files });
  const groups = Array.from({ length: 20 }, (_, n) => n + 1);
  const saved = groups.map((group) => node.conflicts.onShardHistory(group, `file${group}`));
  node.nowMs += 60_000;
  expect(node.conflicts.current()).toHaveLength(20);
  for (const group of groups) files.add(`file${group}`);
  for (const onSaved of saved) await onSaved();
  const restarted = nodeWith(own, { stored: node.stored, files });
  expect(restarted.conflicts.current()).toHaveLength(20);
  files.delete('file3');
  expect(restarted.conflicts.current().map(({ file }) => file)).toEqual([...files]);
  expect(restarted.stored).toHaveLength(19);
});
