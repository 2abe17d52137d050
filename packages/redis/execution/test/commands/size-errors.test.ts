import { FORMAT_VERSION } from '@cashe/codec';
import { byNode } from '@cashe/host';
import { expect, it } from '@jest/globals';
import { execute, startCommands } from '../support/command-client.js';

it('blames a size limit on an older release only while a member runs one', async () => {
  const { sim, leader, client, write, read } = await startCommands({
    settings: { valueBytesMax: 4096 },
  });
  const { nodeId, nodeUid } = sim.nodes.find((node) => node !== leader);
  const addresses = { clientAddress: `${nodeId}:3000`, raftAddress: `${nodeId}:4000` };
  const member = { nodeId, nodeUid, ...addresses, zone: '', clusterId: '', roomBytes: 0 };
  const announce = (formatVersionMax) => {
    const call = { kind: 'addMember', ...member, rejoin: false, formatVersionMax };
    return client.wait((done) => leader.calls.admin(call, byNode(nodeId), 5000, done));
  };
  await announce(16);
  await write('setrange k 4095 x');
  expect((await write('append k x'))[0]).toMatch('older release');
  expect((await read(`mget${' k'.repeat(1100)}`))[0]).toMatch('older release');
  const { exceptions } = await client.write(leader, [execute(`del${' k'.repeat(4000)}`)]);
  expect(exceptions[0].message).toMatch('older release');
  await announce(FORMAT_VERSION);
  expect((await write('append k x'))[0]).toMatch('(cache.max_value_bytes)');
});
