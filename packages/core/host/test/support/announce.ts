import { expect } from '@jest/globals';
import type { AdminResponse } from '../../src/ports.js';
import { byNode } from '../../src/requests/calls.js';
import type { HostClient } from './host-client.js';
import type { SimNode } from './sim-node.js';

/** Updates a node's record, as the node does at startup. */
export async function announce(
  client: HostClient,
  leader: SimNode,
  { nodeId, nodeUid }: SimNode,
  formatVersionMax: number,
  zone: string = '',
): Promise<void> {
  const addresses = { clientAddress: `${nodeId}:3000`, raftAddress: `${nodeId}:4000` };
  const node = { nodeId, nodeUid, ...addresses, formatVersionMax, zone };
  const call = { kind: 'addMember', ...node, clusterId: '', rejoin: false, roomBytes: 0 } as const;
  const response = await client.wait<AdminResponse>((done) =>
    leader.calls?.admin(call, byNode(nodeId), 5_000, done),
  );
  expect(response.result).toBe('added');
}
