// A cluster that runs two releases. While one member is on the older release, a newer op is
// rejected with that member's name. Other ops succeed, and the member receives no entry that it
// cannot read. After the upgrade the op works.

import { BASE_FORMAT, Code, FORMAT_VERSION, opFor, type WriteResponse } from '@cashe/codec';
import { decodeEntry } from '@cashe/store';
import { expect, it } from '@jest/globals';
import { withNewerOp } from '../../../../core/codec/test/support/newer-op.js';
import { announce } from '../../../../core/host/test/support/announce.js';
import { HostClient, set } from '../../../../core/host/test/support/host-client.js';
import type { SimNode } from '../../../../core/host/test/support/sim-node.js';
import { startCommands } from '../support/command-client.js';
import { startCluster } from '../support/command-cluster.js';

const newer = withNewerOp('invalidateTag');
const later = opFor.invalidateTag('later');

/** Tracks the highest format version among the entries that the replica receives from now on. */
function newestReceived({ replica }: SimNode): () => number {
  let newest = 0;
  const { receive } = replica;
  replica.receive = (message) => {
    if (message.kind === 'appendEntriesRequest') {
      for (const { kind, data } of message.entries) {
        if (kind === 'normal') newest = Math.max(newest, decodeEntry(data).header.formatVersion);
      }
    }
    receive.call(replica, message);
  };
  return () => newest;
}

it('under load, rejects only the new op until every member supports it', async () => {
  const sim = await startCluster();
  const leader = await sim.waitForLeader();
  const older = sim.nodes.find((node) => node !== leader) as SimNode;
  const clients = Array.from({ length: 8 }, () => new HostClient(sim));
  for (const client of clients) await client.open(leader);
  const [first] = clients as [HostClient];
  const load = (): Promise<WriteResponse[]> =>
    Promise.all(
      clients.map((client, at) =>
        client.write(leader, [set(`a${at}`, 'x'), later, set(`b${at}`, 'x')]),
      ),
    );

  await announce(first, leader, older, BASE_FORMAT);
  const newest = newestReceived(older);
  const message = `node ${older.nodeId} runs a release that does not know this: upgrade it first`;
  for (let round = 0; round < 20; round += 1) {
    for (const response of await load()) {
      expect(response).toMatchObject({
        code: Code.OK,
        exceptions: [{ index: 1, code: Code.INVALID_ARGUMENT, message }],
      });
    }
  }
  expect(newest()).toBe(BASE_FORMAT);

  await announce(first, leader, older, FORMAT_VERSION);
  for (const response of await load()) {
    expect(response).toMatchObject({ code: Code.OK, exceptions: [] });
  }
  await sim.converge();
  expect(newest()).toBe(newer);
  expect(sim.nodes.map(({ failure }) => failure)).toEqual([undefined, undefined, undefined]);
});

it('uses the base format, and none above it, while a dead member has an old record', async () => {
  const { sim, leader, client, write } = await startCommands();
  const [dead, other] = sim.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
  await announce(client, leader, dead, 1);
  dead.crash();
  const newest = newestReceived(other);
  const commands = ['xadd s 1-0 f v', 'xgroup create s g 0', 'xreadgroup group g c streams s >'];
  expect((await write(...commands, 'xdel s 1-0')).at(-1)).toBe(1);
  const { exceptions } = await client.write(leader, [later]);
  expect(exceptions[0]?.message).toContain(`node ${dead.nodeId} runs a release`);
  expect(newest()).toBe(BASE_FORMAT);
});
