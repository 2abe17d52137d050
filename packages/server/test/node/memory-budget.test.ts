import { ClusterClient, Eviction, type GetSettingsResponse, Reads, SetRequest } from '@cashe/proto';
import { credentials, Metadata } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { Place } from '../support/access-node.js';
import { responseOf } from '../support/api-fixture.js';
import { fakeLogger } from '../support/fake-logger.js';
import { until } from '../support/until.js';

const MIB = 1024 * 1024;
const place = new Place();
const clients: ClusterClient[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await place.end();
});

/** Simulates a container with this much memory. */
function having(mib: number) {
  return { tuning: { memory: { bytes: mib * MIB, isOwn: true } } };
}

function clusterOf(node: RunningNode): ClusterClient {
  const client = new ClusterClient(node.clientAddress, credentials.createInsecure());
  clients.push(client);
  return client;
}

async function bytesMaxOf(node: RunningNode): Promise<number | undefined> {
  const client = clusterOf(node);
  const { settings } = await responseOf<GetSettingsResponse>((done) =>
    client.getSettings({}, done),
  );
  return settings?.cache?.bytesMax;
}

function setBytesMax(node: RunningNode, bytesMax: number): Promise<unknown> {
  const unchanged = { eviction: Eviction.UNSPECIFIED, reads: Reads.UNSPECIFIED };
  const changes = { ...unchanged, bytesMax };
  return responseOf((done) => clusterOf(node).changeSettings({ changes }, new Metadata(), done));
}

describe('a cluster of nodes with little memory', () => {
  it('fits its limit to the first node and rejects a smaller member', async () => {
    const first = await place.node({ id: 'raft0', ...having(512) });
    const room = 93 * MIB;
    expect(await bytesMaxOf(first)).toBe(room);
    const member = first.clientAddress;
    const small = await place.start({ id: 'raft1', join: member, ...having(384) });
    expect(await small.closed).toEqual({
      kind: 'failed',
      message: expect.stringContaining(
        `cache.max_bytes is ${room}; the memory budget of node raft1 is only ${(25.6 * MIB) | 0}`,
      ),
    });
  });

  it('rejects a limit that a node cannot hold, naming that node', async () => {
    const first = await place.node({ id: 'raft0', maxBytes: 32 * MIB, ...having(4096) });
    const member = first.clientAddress;
    await place.node({ id: 'raft1', join: member, ...having(512) });
    await expect(setBytesMax(first, 1024 * MIB)).rejects.toThrow(
      `cache.max_bytes is ${1024 * MIB}; the memory budget of node raft1 is only`,
    );
    await setBytesMax(first, 64 * MIB);
    expect(await bytesMaxOf(first)).toBe(64 * MIB);
  });

  it('rejects too large a limit at bootstrap, but restarts with less memory', async () => {
    const specified = { id: 'raft0', maxBytes: 1024 * MIB };
    const rejected = await place.start({ ...specified, ...having(512) });
    const message = expect.stringContaining('the memory budget of node raft0 is only');
    expect(await rejected.closed).toEqual({ kind: 'failed', message });
    const bootstrapped = await place.node({ ...specified, ...having(4096) });
    await bootstrapped.stop();
    const log = fakeLogger();
    await place.node({ ...specified, ...having(512), log });
    const isReported = (): boolean =>
      log.lines.some((line) =>
        line.startsWith('warn cache limit exceeds the memory budget of this node'),
      );
    await until(isReported, 'the warning');
  });

  it('serves large requests of many clients although no memory is free', async () => {
    // This process alone takes more than the node's memory.
    const node = await place.node({ rest: '127.0.0.1:0', ...having(32) });
    const value = Buffer.alloc(3 * MIB, 'x');
    const sdk = await Promise.all([place.client(node), place.client(node)]);
    // The writes take turns, so on a busy machine the last one would miss the default deadline.
    const timeoutMs = 60_000;
    const request = SetRequest.fromPartial({ key: 'k', value });
    const options = { deadline: Date.now() + timeoutMs };
    const url = `http://${node.restAddress}/v1/keys/k?timeout=${timeoutMs}`;
    const writes = sdk.flatMap((cashe) => [
      cashe.set('k', value, { timeoutMs }),
      responseOf((done) => place.kv(node).set(request, new Metadata(), options, done)),
      fetch(url, { method: 'PUT', body: value }).then(({ ok }) => expect(ok).toBe(true)),
    ]);
    await Promise.all(writes);
    expect(await sdk[0].get('k')).toHaveLength(value.length);
  });
});
