// Of several writes with the same condition exactly one succeeds, whichever nodes receive them.
// Uses three real nodes, through the SDK and gRPC.
import { type Cashe, connect } from '@cashe/client';
import { KVClient, SetRequest, type SetResponse } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { responseOf } from '../support/api-fixture.js';
import { post, RestNodes } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let nodes: readonly RunningNode[];
let callers: readonly Cashe[];

beforeAll(async () => {
  nodes = await places.three();
  callers = await Promise.all(
    nodes.map(({ clientAddress }) => connect({ endpoints: [clientAddress] })),
  );
});
afterAll(async () => {
  await Promise.all(callers.map((cashe) => cashe.close()));
  await places.stopAll();
});

async function addOne(cashe: Cashe, key: string): Promise<void> {
  for (;;) {
    const entry = await cashe.getEntry(key);
    const next = String(Number(entry?.value ?? 0) + 1);
    const { applied } = await cashe.set(key, next, { ifRevision: entry?.revision ?? 0 });
    if (applied) return;
  }
}

describe('a conditional write', () => {
  it('succeeds for exactly one of many concurrent callers', async () => {
    const tries = callers.flatMap((cashe, caller) =>
      Array.from({ length: 20 }, (_, at) =>
        cashe.set('lock', `${caller}:${at}`, { ifAbsent: true }),
      ),
    );
    const results = await Promise.all(tries);
    const winners = results.filter(({ applied }) => applied);
    expect(winners).toHaveLength(1);
    expect(new Set(results.map(({ revision }) => revision)).size).toBe(1);
  });

  it('loses no update in a read-modify-write loop', async () => {
    const each = 5;
    const adds = callers.flatMap((cashe) =>
      Array.from({ length: each }, () => addOne(cashe, 'count')),
    );
    await Promise.all(adds);
    expect(await callers[0]?.get('count')).toBe(String(callers.length * each));
  });

  it('removes only the value that was read', async () => {
    const [cashe] = callers as readonly [Cashe];
    const old = await cashe.set('owned', 'old');
    await cashe.set('owned', 'new');
    expect(await cashe.delete('owned', { ifRevision: old.revision })).toBe(false);
    const { revision } = (await cashe.getEntry('owned')) ?? { revision: 0 };
    expect(await cashe.delete('owned', { ifRevision: revision })).toBe(true);
    expect(await cashe.set('owned', 'x', { ifPresent: true })).toEqual({
      revision: 0,
      applied: false,
    });
  });

  it('has a separate condition for each entry of a multi-key call', async () => {
    const [cashe] = callers as readonly [Cashe];
    await cashe.set('many:a', 'old');
    const results = await cashe.setMany([
      { key: 'many:a', value: 'new', ifAbsent: true },
      { key: 'many:b', value: 'new', ifAbsent: true },
    ]);
    expect(results.map(({ applied }) => applied)).toEqual([false, true]);
    expect(await cashe.getMany(['many:a', 'many:b'])).toEqual(['old', 'new']);
  });

  it('reports a failed condition and the current revision over gRPC', async () => {
    for (const { clientAddress } of nodes) {
      const kv = new KVClient(clientAddress, credentials.createInsecure());
      const set = (ifAbsent: boolean): Promise<SetResponse> =>
        responseOf((done) => {
          kv.set({ key: 'rpc', value: Buffer.from('v'), keepTtl: false, ifAbsent }, done);
        });
      const { revision } = await set(false);
      expect(await set(true)).toMatchObject({ revision, conditionFailed: true });
      kv.close();
    }
  });

  it('treats revision 0 as a missing key in every frontend', async () => {
    const [node] = nodes as readonly [RunningNode];
    const [cashe] = callers as readonly [Cashe];
    const kv = new KVClient(node.clientAddress, credentials.createInsecure());
    const overGrpc = async (): Promise<boolean> => {
      const request = SetRequest.fromPartial({ key: 'none', ifRevision: 0 });
      const reported = await responseOf<SetResponse>((done) => kv.set(request, done));
      return !reported.conditionFailed;
    };
    const overRest = async (): Promise<boolean> => {
      const op = { op: 'set', key: 'none', value: '', if_revision: 0 };
      const { json } = await post(node, '/v1/batch', { ops: [op] });
      return JSON.stringify(json).includes('"OK"');
    };
    const bySdk = async (): Promise<boolean> =>
      (await cashe.set('none', '', { ifRevision: 0 })).applied;
    for (const isSet of [overGrpc, overRest, bySdk]) {
      expect([await isSet(), await isSet()]).toEqual([true, false]);
      await cashe.delete('none');
    }
    kv.close();
  });

  it('accepts only one condition at a time', async () => {
    const [cashe] = callers as readonly [Cashe];
    const both = cashe.set('k', 'v', { ifAbsent: true, ifPresent: true });
    await expect(both).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    await expect(cashe.set('k', 'v', { ifRevision: 0.5 })).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
    });
  });
});
