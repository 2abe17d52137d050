import { FORMAT_VERSION } from '@cashe/codec';
import { byNode } from '@cashe/host';
import { expect, it } from '@jest/globals';
import { startCommands } from '../support/command-client.js';

it('switches to patching in place only once every member can', async () => {
  const { sim, leader, client, write, read } = await startCommands({ hasLargeBlocks: true });
  const { nodeId, nodeUid } = sim.nodes.find((node) => node !== leader);
  const announce = (formatVersionMax) => {
    const record = leader.replica.store.nodes().find((node) => node.nodeUid === nodeUid);
    const call = { ...record, kind: 'addMember', clusterId: '', roomBytes: 0, formatVersionMax };
    return client.wait((done) => leader.calls.admin(call, byNode(nodeId), 5000, done));
  };
  const hasSwitched = () => leader.replica.store.engine.edits.firstRevision > 0;
  await announce(17);
  expect(await write('setbit k 2000000 1', 'setbit k 7 1')).toEqual([0, 0]);
  expect(hasSwitched()).toBe(false);
  await announce(FORMAT_VERSION);
  expect(await write('setbit k 8 1')).toEqual([0]);
  expect(await write('append k a')).toEqual([250_002]);
  expect([hasSwitched(), await read('bitcount k')]).toEqual([true, [6]]);
});
