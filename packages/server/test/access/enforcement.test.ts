// A real node enforces the access policy per key, including on streams that are already open.

import type { Cashe, CasheError } from '@cashe/client';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { codeOf, everything, grants, Place } from '../support/access-node.js';
import { until } from '../support/api-fixture.js';

const roles = {
  root: everything,
  reader: grants('app:', 'read'),
  writer: grants('app:', 'write'),
  both: grants('app:', 'read', 'write'),
  two: [...grants('a', 'write', 'read'), ...grants('b', 'read')],
  nothing: [],
};
type Name = keyof typeof roles;

const place = new Place();
let node: RunningNode;

beforeAll(async () => {
  node = await place.node({ rest: '127.0.0.1:0', access: place.policies.of(roles) });
});
afterAll(() => place.end());
beforeEach(() => {
  place.audited.splice(0);
});

const denied = 'PERMISSION_DENIED';

async function using<T>(name: Name, run: (client: Cashe<'string'>) => Promise<T>): Promise<T> {
  const client = await place.client(node, name);
  try {
    return await run(client);
  } finally {
    await client.close();
  }
}

const outcomes = (client: Cashe<'string'>, key: string): Promise<string[]> =>
  Promise.all([
    codeOf(client.get(key)),
    codeOf(client.has(key)),
    codeOf(client.get(key, { consistency: 'stale' })),
    codeOf(client.set(key, 'v')),
    codeOf(client.delete(key)),
  ]);
const reads = ['OK', 'OK', 'OK', denied, denied];
const writes = [denied, denied, denied, 'OK', 'OK'];
const allOf = Array<string>(5).fill('OK');
const noneOf = Array<string>(5).fill(denied);

describe('get, has, stale get, set and delete', () => {
  it.each<[Name, string, readonly string[]]>([
    ['reader', 'app:1', reads],
    ['writer', 'app:1', writes],
    ['both', 'app:1', allOf],
    ['root', 'anything', allOf],
    ['nothing', 'app:1', noneOf],
    // Prefix edge cases: the prefix itself, one character shorter, different, and adjacent keys.
    ['both', 'app:', allOf],
    ['both', 'app', noneOf],
    ['both', 'App:1', noneOf],
    ['both', 'app;', noneOf],
    ['both', 'app9', noneOf],
    ['both', 'xapp:1', noneOf],
    ['both', 'app:é🔑', allOf],
    ['two', 'a', allOf],
    ['two', 'b', reads],
    ['two', 'c', noneOf],
  ])('of %s on %j', async (name, key, expected) => {
    await using(name, async (client) => {
      expect(await outcomes(client, key)).toEqual(expected);
    });
  });

  it('name the missing permission and the remedy, and change nothing', async () => {
    await using('reader', async (client) => {
      const error = await client.set('app:1', 'v').catch((reason: CasheError) => reason);
      expect(error).toMatchObject({ code: denied, outcome: 'notCommitted' });
      const reason = 'token/reader needs write on key "app:1": ask for a role that grants it';
      expect((error as CasheError).message).toBe(`PERMISSION_DENIED: ${reason}`);
    });
    await using('two', async (client) => {
      const error = await client.set('b', 'v').catch((reason: CasheError) => reason);
      expect(error).toMatchObject({ code: denied, outcome: 'notCommitted', key: 'b' });
      expect(String(error)).toContain('token/two needs write on key "b": ask for a role');
    });
  });
});

describe('a principal that may only read', () => {
  const key = 'app:{order}';
  afterAll(() => using('root', (client) => client.delete(key)));

  it('runs the transactions and scripts that only read its keys, and no others', async () => {
    await using('both', (client) => client.set(key, 'paid'));
    await using('reader', async (client) => {
      const script = (name: string, used: string) =>
        client.commands.execute(['EVAL', `return redis.call('${name}', KEYS[1])`, 1, used]);
      const [get, condition] = [{ get: key }, { key, exists: true }];
      expect(await client.transaction({ if: [condition], then: [get] })).toMatchObject({
        succeeded: true,
        results: ['paid'],
      });
      expect(await script('GET', key)).toBe('paid');
      const forbidden = [
        client.transaction({ then: [get, { get: 'other:{order}' }] }),
        client.transaction({ if: [{ key: 'other:{order}', exists: true }], then: [get] }),
        client.transaction({ then: [get, { delete: key }] }),
        client.transaction({ if: [condition], then: [get], else: [{ delete: key }] }),
        client.invalidateTag(key),
        script('GET', 'other'),
        script('DEL', key),
        ...['FLUSHALL', 'SWAPDB 0 1', 'FUNCTION FLUSH', 'SCRIPT FLUSH', `PUBLISH ${key} m`].map(
          (line) => client.commands.execute(line.split(' ')),
        ),
      ];
      expect(await Promise.all(forbidden.map(codeOf))).toEqual(forbidden.map(() => denied));
      expect(await client.get(key)).toBe('paid');
    });
  });

  it('stores no result under an idempotency key', async () => {
    const post = async (path: string, body: object) => {
      const response = await fetch(`http://${node.restAddress}/v1/${path}`, {
        method: 'POST',
        headers: {
          authorization: `Bearer ${place.policies.secretOf('reader')}`,
          'content-type': 'application/json',
          'idempotency-key': path,
        },
        body: JSON.stringify(body),
      });
      return response.json();
    };
    for (const value of ['first', 'second']) {
      await using('both', (client) => client.set(key, value));
      const args = ['EVAL', "return redis.call('GET', KEYS[1])", 1, key];
      expect(await post('execute', { args })).toEqual({ reply: value });
    }
    expect(await post('transaction', { then: [{ op: 'get', key }] })).toMatchObject({
      code: denied,
    });
  });
});

describe('a scan', () => {
  const keysOf = async (client: Cashe<'string'>, prefix: string): Promise<string[]> => {
    const keys: string[] = [];
    for await (const { key } of client.scan({ prefix })) keys.push(key);
    return keys;
  };

  it('returns no key that the caller may not read', async () => {
    await using('root', (client) => client.setMany({ 'app:1': 'x', 'app:2': 'y', apart: 'z' }));
    await using('reader', async (client) => {
      expect(await keysOf(client, 'app:')).toEqual(['app:1', 'app:2']);
      expect(await keysOf(client, 'app:2')).toEqual(['app:2']);
      expect(await codeOf(keysOf(client, 'ap'))).toBe(denied);
      const error = await keysOf(client, '').catch((reason: CasheError) => reason);
      expect(String(error)).toContain('token/reader needs read on every key: ask for a role');
    });
    await using('writer', async (client) => {
      expect(await codeOf(keysOf(client, 'app:'))).toBe(denied);
    });
  });
});

describe('a batch in which some keys are denied', () => {
  it('runs the permitted ops and denies the rest individually', async () => {
    await using('two', async (client) => {
      const entries = ['a1', 'b1', 'a2', 'c1', 'a3'].map((key) => [key, 'v'] as const);
      const error = await client.setMany(entries).catch((reason: CasheError) => reason);
      const { errors = [] } = error as CasheError;
      expect(errors.map((one) => one?.code ?? 'OK')).toEqual(['OK', denied, 'OK', denied, 'OK']);
      expect(errors[3]?.message).toContain('"c1"');
    });
    await using('root', async (client) => {
      const found = await client.getMany(['a1', 'b1', 'a2', 'c1', 'a3']);
      expect(found).toEqual(['v', undefined, 'v', undefined, 'v']);
    });
  });

  it('reads the permitted keys without revealing whether the others exist', async () => {
    await using('root', (client) => client.setMany({ a1: 'x', b1: 'y', c1: 'z' }));
    await using('two', async (client) => {
      const keys = ['a1', 'c1', 'b1', 'c2'];
      const error = await client.getMany(keys).catch((reason: CasheError) => reason);
      const { errors = [] } = error as CasheError;
      expect(errors.map((one) => one?.code ?? 'OK')).toEqual(['OK', denied, 'OK', denied]);
      const [there, absent] = [errors[1]?.message, errors[3]?.message];
      expect(there?.replace('c1', 'c2')).toBe(absent);
    });
  });
});

describe('an open stream', () => {
  it('follows policy changes from one call to the next', async () => {
    await using('both', async (client) => {
      await client.set('app:1', 'v');
      await place.setPolicy(node, place.policies.of({ ...roles, both: roles.reader }));
      expect(await codeOf(client.set('app:1', 'w'))).toBe(denied);
      expect(await client.get('app:1')).toBe('v');
      await place.setPolicy(node, place.policies.of({ ...roles, both: grants('b:', 'write') }));
      expect(await codeOf(client.get('app:1'))).toBe(denied);
      expect(await codeOf(client.set('b:1', 'w'))).toBe('OK');
      await place.setPolicy(node, place.policies.of(roles));
      expect(await codeOf(client.set('app:1', 'w'))).toBe('OK');
    });
  });

  it('ends when its token is removed, and calls fail fast with the reason', async () => {
    const client = await place.client(node, 'both');
    await client.set('app:1', 'v');
    const ended: string[] = [];
    client.onStatus((event) => {
      if (event.kind === 'disconnected') ended.push(event.code);
    });
    const { both: _, ...others } = roles;
    await place.setPolicy(node, place.policies.of(others));
    await until(() => ended.length > 1);
    expect(new Set(ended)).toEqual(new Set(['UNAUTHENTICATED']));
    // With this timeout, a call that kept retrying would outlast the test.
    const patient = { timeoutMs: 3_600_000 };
    const error = await client.set('app:1', 'w', patient).catch((reason: CasheError) => reason);
    expect(error).toMatchObject({ code: 'UNAUTHENTICATED', outcome: 'notCommitted' });
    expect(await codeOf(place.client(node, 'both'))).toBe('UNAUTHENTICATED');
    await place.setPolicy(node, place.policies.of(roles));
    // The client keeps reconnecting, so it recovers when the token is restored.
    await until(() => client.status().nodes.some(({ state }) => state === 'ready'));
    expect(await codeOf(client.set('app:1', 'w'))).toBe('OK');
    await client.close();
  });
});

describe('the audit log of a node', () => {
  it('includes reads and writes when configured to', async () => {
    const all = await place.node({ id: 'all', audit: 'all' });
    place.audited.splice(0);
    const client = await place.client(all);
    await client.setMany({ 'user:1': 'v', 'user:2': 'v' });
    await client.get('user:1');
    const common = { audit: true, principal: 'anonymous', prefix: 'use…', outcome: 'allowed' };
    expect(place.audited).toMatchObject([
      { ...common, action: 'write', ops: 2 },
      { ...common, action: 'read', ops: 1 },
    ]);
  });

  it('records denials with principal and key prefix, and policy changes', async () => {
    await using('two', async (client) => {
      const entries = { a1: 'v', 'secret-key-1': 'v', 'secret-key-2': 'v' };
      await expect(client.setMany(entries)).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
      await codeOf(client.get('secret-key-1'));
    });
    await place.setPolicy(node, place.policies.of(roles));
    const common = { audit: true, principal: 'token/two', outcome: 'denied', prefix: 'secret…' };
    expect(place.audited).toMatchObject([
      { ...common, action: 'write', ops: 2 },
      { ...common, action: 'read', ops: 1 },
      { audit: true, principal: 'token/root', action: 'getAccess', target: '', outcome: 'done' },
      { audit: true, principal: 'token/root', action: 'setAccess', target: '', outcome: 'done' },
    ]);
  });
});

describe('clearing and counting', () => {
  it('need permission for the whole range, or nothing is removed', async () => {
    await using('root', async (root) => {
      await root.clear({ all: true });
      await root.setMany({ 'app:1': 'v', 'b:1': 'v' });
      await using('both', async (client) => {
        expect(await codeOf(client.clear({ all: true }))).toBe(denied);
        expect(await codeOf(client.clear({ prefix: 'ap' }))).toBe(denied);
        expect(await codeOf(client.count())).toBe(denied);
        expect(await client.count({ prefix: 'app:' })).toBe(1);
      });
      await using('reader', async (client) => {
        const clearing = client.clear({ prefix: 'app:' });
        await expect(clearing).rejects.toThrow('write on prefix "app:"');
      });
      await using('writer', async (client) => {
        expect(await codeOf(client.clear({ prefix: 'app:' }))).toBe(denied);
      });
      expect(await root.getMany(['app:1', 'b:1'])).toEqual(['v', 'v']);
      await using('both', async (client) => {
        expect(await client.clear({ prefix: 'app:' })).toBe(1);
      });
    });
  });
});
