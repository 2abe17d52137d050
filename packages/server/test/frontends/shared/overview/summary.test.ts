import { initialSlots, packSlots } from '@cashe/codec';
import { NodeReport } from '@cashe/proto';
import { expect, it } from '@jest/globals';
import { summarize } from '../../../../src/frontends/shared/overview/summary.js';

const ids = ['a', 'b', 'c'];
const layout = {
  groupCount: 1,
  members: ids.map((nodeId) => ({ nodeId })),
  replicas: ids.map((nodeId) => ({ group: 0, nodeId, role: 'voter' })),
  slots: packSlots(initialSlots(1)),
};
const lru = { bytesMax: 100, eviction: 'lru' };

function report(replica: object, rest: object = {}) {
  const replicas = [{ term: 2, commitIndex: 9, appliedIndex: 9, bytes: 99, ...replica }];
  return NodeReport.create({ replicas, ...rest });
}

function summaryOf(reports: (NodeReport | undefined)[], settings = lru) {
  return summarize(layout, new Map(ids.map((id, at) => [id, reports[at]])), settings);
}

it('reports roles and lag, and ignores a leader of an earlier term', () => {
  const deposed = report({ leader: true, term: 1, commitIndex: 4, appliedIndex: 4 });
  const { nodes, problems, shards } = summaryOf([deposed, report({ leader: true }), report({})]);
  expect(problems).toEqual([]);
  expect(shards).toMatchObject([{ leader: 'b', slots: 1024, term: 2 }]);
  expect(nodes.map(({ lagEntries, leads }) => [lagEntries, leads])).toEqual([
    [5, []],
    [0, [0]],
    [0, []],
  ]);
});

it("counts a shard's keys once while two nodes report that they lead it", () => {
  const prefixes = [{ pattern: 'a:*', keys: 5, bytes: 50, hits: 1 }];
  const samples = { prefixes, keysExamined: 5, largestKeys: [{ bytes: 10 }] };
  const leaders = [1, 2].map((term) => report({ leader: true, term, entries: 5 }, { samples }));
  expect(summaryOf(leaders).samples).toMatchObject({
    ...samples,
    prefixes: [{ keys: 5, bytes: 50, hits: 2 }],
  });
});

it('says what is wrong, the outage first', () => {
  expect(summaryOf([report({}, { problems: ['the log is full'] })]).problems).toEqual([
    'Keys are unavailable: no majority without b, c.',
    'Node a is not ready: the log is full.',
    'Node b does not respond.',
    'Node c does not respond.',
  ]);
  expect(summaryOf([report({}), report({}), report({})]).problems).toEqual([
    'Keys are unavailable: no leader yet.',
  ]);
  const steps = [{ group: 0, step: 'catching up', percent: 42, remainingMs: 200_000 }];
  expect(summaryOf([report({ leader: true }), report({}, { steps }), report({})]).problems).toEqual(
    ['Node b is catching up (42 %, 3m 20s left).'],
  );
  const health = { warnings: ['The cache on a is full.'], unreachableMembers: ['b', 'c'] };
  expect(summaryOf([report({ leader: true }, { health }), report({})]).problems).toEqual([
    'The cache on a is full.',
    'Node c does not respond.',
    'Node a has no connection to b.',
  ]);
});

it('warns of evicted collections until the policy is changed', () => {
  const reports = [report({ leader: true }, { evictsCollections: true }), report({}), report({})];
  expect(summaryOf(reports).problems).toEqual([expect.stringContaining('eviction volatile-lru')]);
  expect(summaryOf(reports, { ...lru, eviction: 'volatile-lru' }).problems).toEqual([]);
});

it('lines up histories by age, and merges the rates of a key', () => {
  const hot = (name: string, readsPerMinute: number) => ({ key: { name }, readsPerMinute });
  const { history, samples } = summaryOf([
    report(
      {},
      {
        history: [{ reads: 1 }, { reads: 2, latencyP99Us: 7 }],
        samples: { hotKeys: [hot('x', 5), hot('y', 4)] },
      },
    ),
    report({}, { history: [{ reads: 10, latencyP99Us: 3 }], samples: { hotKeys: [hot('y', 4)] } }),
  ]);
  expect(history).toMatchObject([{ reads: 1 }, { reads: 12, latencyP99Us: 7 }]);
  expect(samples?.hotKeys).toMatchObject([hot('y', 8), hot('x', 5)]);
});

it('is empty on a node that is not in a cluster yet', () => {
  const none = { groupCount: 0, members: [], leaders: [], replicas: [], slots: [] };
  const summary = summarize(none, new Map(), undefined);
  expect(summary).toMatchObject({ nodes: [], shards: [] });
});
