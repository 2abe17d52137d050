// With several groups, metrics use group 0's placement table to name peers and count moves.
import type { GroupView, HostCondition, NodeView, ReplicaPlace } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import { Registry } from 'prom-client';
import { GroupMetrics } from '../../../src/telemetry/metrics/group-metrics.js';
import { Instruments } from '../../../src/telemetry/metrics/instruments.js';
import { FakeCalls, place } from '../../support/fake-calls.js';

const condition: HostCondition = {
  stalled: false,
  syncWaitingMs: 0,
  tickMs: 10,
  replicas: [],
  failures: new Map(),
  log: { state: 'ready', diskBytes: 1, diskBytesMax: 2, segmentCount: 1, pinning: undefined },
  isNew: false,
  placementWaits: 2,
};

/** A view in which this node leads group 2 as replica 1, with one peer whose replica id is 70. */
function leading(replicas: readonly ReplicaPlace[]): NodeView {
  const view = new FakeCalls().status();
  const progress: GroupView['raft']['progress'][number] = {
    replicaId: 70,
    state: 'replicate',
    matchIndex: 12,
    nextIndex: 13,
    learner: false,
    silentTicks: 3,
    appendSilentTicks: 3,
    ackTicks: 0,
  };
  const groups = view.groups.map((one) => {
    return { ...one, group: 2, raft: { ...one.raft, progress: [progress] } };
  });
  return { ...view, groups, replicas };
}

describe('metrics of several groups', () => {
  it('resolve replica ids to node ids, and count moving replicas', async () => {
    const registry = new Registry();
    const metrics = new GroupMetrics(new Instruments(registry));
    const view = leading([
      { ...place, nodeId: 'a', replicaId: 70 },
      { ...place, group: 2, nodeId: 'b', replicaId: 70 },
      { ...place, group: 2, nodeId: 'c', replicaId: 2, leaving: true },
      { ...place, group: 2, nodeId: 'd', replicaId: 90, role: 'none' },
    ]);
    metrics.refresh(view, condition);
    const text = await registry.metrics();
    expect(text).toContain('cashe_raft_peer_lag_entries{group="2",peer="b"} 7');
    expect(text).toContain('cashe_replicas_moving 2');
    expect(text).toContain('cashe_placement_waits 2');
  });
});
