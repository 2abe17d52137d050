// Each previous value is returned to exactly one caller, in every frontend. Uses three real nodes
// with several groups, through the SDK, gRPC and REST.
import { changeSettings } from '@cashe/bench';
import { type Cashe, CasheError, connect } from '@cashe/client';
import { Code, initialSettings } from '@cashe/codec';
import {
  type DeleteManyResponse,
  type DeleteResponse,
  KVClient,
  type SetResponse,
} from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { responseOf } from '../support/api-fixture.js';
import { post, RestNodes, sendRequest } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let nodes: readonly RunningNode[];
let callers: readonly Cashe[];
let cashe: Cashe;

beforeAll(async () => {
  nodes = await places.threeWith(3);
  callers = await Promise.all(
    nodes.map(({ clientAddress }) => connect({ endpoints: [clientAddress], timeoutMs: 60_000 })),
  );
  [cashe] = callers as readonly [Cashe];
});
afterAll(async () => {
  await Promise.all(callers.map((one) => one.close()));
  await places.stopAll();
});

const returnPrevious = true;

/** Sets the cluster-wide memory limit of the sessions. */
async function allowSessions(sessionBytesMax: number): Promise<void> {
  const [{ clientAddress }] = nodes as readonly [RunningNode];
  await changeSettings(clientAddress, { sessionBytesMax }, 60_000);
}

describe('a delete that returns the previous value', () => {
  it('gives each value to exactly one of the concurrent callers', async () => {
    const keys = Array.from({ length: 40 }, (_, at) => `job:${at}`);
    await cashe.setMany(keys.map((key) => [key, `work ${key}`] as const));
    const taken = await Promise.all(callers.map((one) => one.deleteMany(keys, { returnPrevious })));
    const values = taken.flat().flatMap(({ previous }) => previous?.value ?? []);
    expect(values.sort()).toEqual(keys.map((key) => `work ${key}`).sort());
    expect(taken.flat().filter(({ applied }) => applied)).toHaveLength(keys.length);
  });

  it('returns more data than one response or the sessions can hold at once', async () => {
    const value = Buffer.alloc(512 * 1024, 7);
    const keys = Array.from({ length: 40 }, (_, at) => `large:${at}`);
    await allowSessions(18 * 1024 * 1024);
    for (const key of keys) await cashe.set(key, value);
    const taken = await cashe.deleteMany(keys, { returnPrevious, as: 'bytes' });
    expect(taken.map(({ previous }) => previous?.value.length)).toEqual(
      keys.map(() => value.length),
    );
    await allowSessions(initialSettings.sessionBytesMax);
  });

  it('does not lose a value that is not text', async () => {
    const value = Uint8Array.of(0xff, 0);
    await cashe.set('odd', value);
    const lost = await cashe.delete('odd', { returnPrevious }).catch((error: unknown) => error);
    expect(lost).toBeInstanceOf(CasheError);
    expect(lost).toMatchObject({ code: 'INVALID_ARGUMENT', outcome: 'committed', cause: value });
  });
});

describe('a set that returns the previous value', () => {
  it('is a swap, and returns the value even if its condition fails', async () => {
    expect(await cashe.set('a', 'one', { returnPrevious })).not.toHaveProperty('previous');
    const { revision, previous } = await cashe.set('a', 'two', { returnPrevious });
    expect(previous?.value).toBe('one');
    const unmet = await cashe.set('a', 'three', { returnPrevious, ifAbsent: true });
    expect(unmet).toEqual({ applied: false, revision, previous: { value: 'two', revision } });
  });

  it('can be requested per entry of a multi-key call', async () => {
    await cashe.set('many:a', 'old');
    const entry = { key: 'many:a', value: 'new' };
    const results = await cashe.setMany([{ ...entry, returnPrevious }, entry]);
    expect(results.map(({ previous }) => previous?.value)).toEqual(['old', undefined]);
  });

  it('returns typed values in a namespace', async () => {
    const users = cashe.namespace<{ age: number }>('users');
    await users.set('ann', { age: 1 });
    const { previous } = await users.set('ann', { age: 2 }, { returnPrevious });
    expect(previous?.value).toEqual({ age: 1 });
    const [removed] = await users.deleteMany(['ann'], { returnPrevious });
    expect(removed?.previous?.value).toEqual({ age: 2 });
    await users.setMany([{ key: 'bob', value: { age: 3 }, ttlMs: 60_000 }]);
    expect((await users.getEntry('bob'))?.ttlMs).toBeGreaterThan(0);
    expect((await users.delete('bob', { returnPrevious })).previous?.value).toEqual({ age: 3 });
  });
});

describe('previous values', () => {
  it('are returned over gRPC', async () => {
    for (const { clientAddress } of nodes) {
      const kv = new KVClient(clientAddress, credentials.createInsecure());
      const value = Buffer.from('v');
      const set = await responseOf<SetResponse>((done) =>
        kv.set({ key: 'rpc', value, keepTtl: false, returnPrevious }, done),
      );
      expect(set.previous).toBeUndefined();
      const gone = await responseOf<DeleteResponse>((done) =>
        kv.delete({ key: 'rpc', returnPrevious }, done),
      );
      expect(gone.previous).toEqual({ value, revision: set.revision });
      kv.close();
    }
  });

  it('that do not fit into a gRPC response leave their keys unchanged', async () => {
    const [{ clientAddress }] = nodes as readonly [RunningNode];
    const kv = new KVClient(clientAddress, credentials.createInsecure());
    const keys = Array.from({ length: 5 }, (_, at) => `wide:${at}`);
    const value = Buffer.alloc(1024 * 1024, 1);
    for (const key of keys) await cashe.set(key, value);
    const entries = keys.map((key) => ({ key, returnPrevious }));
    const { results } = await responseOf<DeleteManyResponse>((done) =>
      kv.deleteMany({ keys: ['none'], entries }, done),
    );
    kv.close();
    const { OK, RESOURCE_EXHAUSTED: full } = Code;
    expect(results.map(({ code }) => code)).toEqual([OK, OK, OK, OK, full, full]);
    expect(
      results.slice(1, 4).every(({ previous }) => previous?.value.length === value.length),
    ).toBe(true);
    expect(await Promise.all(keys.map((key) => cashe.has(key)))).toEqual([
      false,
      false,
      false,
      true,
      true,
    ]);
  });

  it('are returned over REST', async () => {
    const [node] = nodes as readonly [RunningNode];
    const path = '/v1/keys/rest?return_previous=true';
    const first = await sendRequest(node, 'PUT', path, { body: 'one' });
    expect(first.json).toEqual({ revision: expect.any(Number) });
    const previous = { value: Buffer.from('one').toString('base64'), revision: expect.any(Number) };
    const unmet = await sendRequest(node, 'PUT', path, {
      body: 'x',
      headers: { 'if-none-match': '*' },
    });
    expect([unmet.status, unmet.json]).toMatchObject([412, { details: { previous } }]);
    const ops = [{ op: 'delete', key: 'rest', return_previous: true }];
    expect((await post(node, '/v1/batch', { ops })).json).toMatchObject({
      results: [{ code: 'OK', found: true, previous }],
    });
    expect((await sendRequest(node, 'DELETE', path)).json).toEqual({ found: false, revision: 0 });
  });
});
