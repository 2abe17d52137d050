// `status --watch` shows changes and fails over. The fake nodes emit topology events on demand.
import { GroupStatus, Member, Role, StatusResponse } from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import { clusterActions } from '../../../src/commands/cluster/cluster-commands.js';
import type { ClusterApi, OpenCluster } from '../../../src/connection/cluster-client.js';
import { type FakeIo, fakeIo } from '../../support/io.js';

const leader = { group: 0, term: 2, nodeId: 'a', clientAddress: 'a' };
const members = ['a', 'b'].map((nodeId) => Member.create({ nodeId, clientAddress: nodeId }));

/** Two fake nodes whose entry counts the test can raise. */
class FakeCluster {
  readonly silent = new Set<string>();
  /** The topology listener of each connection. */
  readonly reported = new Map<string, () => void>();
  connections = 0;
  entries = 1;

  readonly open: OpenCluster = (endpoints) => {
    this.connections += 1;
    const choose = (): string => endpoints.find((one) => !this.silent.has(one)) ?? endpoints[0]!;
    const response = async (): Promise<StatusResponse> => {
      const endpoint = choose();
      if (this.silent.has(endpoint)) throw new Error(`${endpoint} is silent`);
      const group = GroupStatus.create({ role: Role.LEADER, entries: this.entries, leader });
      const uptimeMs = Math.ceil(performance.now());
      const its = { clusterId: 'c1', nodeId: endpoint, clientAddress: endpoint, uptimeMs };
      return StatusResponse.create({ ...its, groups: [group], members });
    };
    const api: Partial<ClusterApi> = {
      ready: async () => void (await response()),
      status: response,
      watchTopology: (changed, _ended) => {
        this.reported.set(endpoints.join(), changed);
        return () => this.reported.delete(endpoints.join());
      },
      close: () => {
        this.connections -= 1;
      },
    };
    return api as ClusterApi;
  };

  notify(): void {
    for (const changed of [...this.reported.values()]) changed();
  }

  watch(io: FakeIo, json = false): Promise<number> {
    const shown = { json, replicas: false, watch: true };
    const options = { endpoints: ['a'], timeoutMs: 1_000, ...shown };
    return clusterActions(this.open, io).status(options);
  }
}

/** Runs the next step after each write to standard output. */
function stepping(io: FakeIo, steps: readonly (() => void)[]): FakeIo {
  const { write } = io;
  io.write = async (text) => {
    await write(text);
    steps[io.out.length - 1]?.();
  };
  return io;
}

describe('status --watch', () => {
  it('prints a block for each change, until the pipe is closed', async () => {
    const nodes = new FakeCluster();
    const grow = (): void => {
      nodes.entries += 1;
      nodes.notify();
    };
    const io = stepping(fakeIo({ reads: 3 }), [grow, grow]);
    expect(await nodes.watch(io)).toBe(0);
    expect(io.out).toHaveLength(3);
    expect(io.out.map((text) => /^a +a +leader +0 +0 +0 +(\d)/m.exec(text)?.[1])).toEqual([
      '1',
      '2',
      '3',
    ]);
    expect(nodes.connections).toBe(0);
    expect(nodes.reported.size).toBe(0);
  });

  it('fails over to another member, and outlasts an outage of all', async () => {
    const nodes = new FakeCluster();
    const steps = [
      () => nodes.silent.add('a'),
      () => nodes.silent.add('b'),
      () => nodes.silent.clear(),
    ];
    const io = stepping(
      fakeIo({ reads: 4 }),
      steps.map((step) => () => {
        step();
        nodes.notify();
      }),
    );
    expect(await nodes.watch(io)).toBe(0);
    expect(io.out[1]).toMatch(/^a \(a\): a is silent$/m);
    expect(io.out[1]).toMatch(/^b +b +leader /m);
    expect(io.out[2]).toBe('\nno node responds: a is silent\n');
    expect(io.out[3]).toMatch(/^a +a +leader /m);
  });

  it('exits if no node responds to the first poll', async () => {
    const nodes = new FakeCluster();
    nodes.silent.add('a');
    await expect(nodes.watch(fakeIo())).rejects.toMatchObject({ exitCode: 3 });
    expect(nodes.connections).toBe(0);
  });

  it('prints one JSON document per line, ignoring clock-only changes', async () => {
    const nodes = new FakeCluster();
    const io = stepping(fakeIo({ reads: 2 }), [
      () => {
        nodes.notify();
        nodes.entries = 7;
      },
    ]);
    await nodes.watch(io, true);
    const documents = io.out.map((line) => JSON.parse(line));
    expect(io.out.join('').split('\n')).toHaveLength(3);
    expect(documents).toMatchObject([
      [{ nodeId: 'a', groups: [{ entries: 1 }] }, { nodeId: 'b' }],
      [{ nodeId: 'a', groups: [{ entries: 7 }] }, { nodeId: 'b' }],
    ]);
  });

  it('redraws a terminal within its size, also without topology events', async () => {
    const nodes = new FakeCluster();
    const screen = { rows: 6, columns: 40 };
    const grow = (): void => {
      nodes.entries += 1;
    };
    const io = stepping(fakeIo({ reads: 2, screen }), [grow]);
    await nodes.watch(io);
    const [first = '', second = ''] = io.out;
    expect(first.startsWith('\x1b[2J\x1b[Hcluster c1, leader a, 2 nodes\x1b[K\n')).toBe(true);
    expect(second.startsWith('\x1b[Hcluster c1')).toBe(true);
    expect(second.endsWith('lines more\x1b[K\n\x1b[J')).toBe(true);
    expect(second.split('\n').length).toBeLessThanOrEqual(screen.rows);
  });
});
