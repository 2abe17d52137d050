// Exactly-once writes and permissions: deduplication takes precedence over the current policy.

import { Code, OpsEncoder, Outcome, opFor, type SessionResponse } from '@cashe/codec';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { everything, grants, Place } from '../support/access-node.js';
import { getOps, type SessionClient, setOps } from '../support/session-client.js';

const roles = {
  root: everything,
  app: grants('app:', 'read', 'write'),
  other: grants('app:', 'read', 'write'),
  nothing: [],
};

const place = new Place();
let node: RunningNode;

beforeAll(async () => {
  node = await place.node({ access: place.policies.of(roles) });
});
beforeEach(() => place.setPolicy(node, place.policies.of(roles)));
afterAll(() => place.end());

type Kind = SessionResponse['kind'];

async function responseOf<K extends Kind>(
  client: SessionClient,
  kind: K,
): Promise<Extract<SessionResponse, { kind: K }>> {
  for (;;) {
    const message = await client.messages.next();
    if (message.kind === kind) return message as Extract<SessionResponse, { kind: K }>;
  }
}

async function open(name: string): Promise<{ client: SessionClient; session: number }> {
  const client = place.session(node, name);
  await client.greet();
  client.send({ kind: 'open', transmission: 1, group: 0, remainingMs: 5000 });
  const { code, session } = await responseOf(client, 'session');
  expect(code).toBe(Code.OK);
  return { client, session };
}

function write(client: SessionClient, session: number, sequence: number, ops: Uint8Array): void {
  const numbers = { session, sequence, firstOutstanding: 1, remainingMs: 5000 };
  client.send({ kind: 'write', transmission: 100 + sequence, group: 0, ...numbers, ops });
}

describe('a resent batch', () => {
  it('returns its original result after the permission was revoked', async () => {
    const { client, session } = await open('app');
    const ops = setOps('app:once', Uint8Array.of(1));
    write(client, session, 1, ops);
    const first = await responseOf(client, 'write');
    expect(first).toMatchObject({ code: Code.OK, outcome: Outcome.COMMITTED, exceptions: [] });
    await place.setPolicy(node, place.policies.of({ ...roles, app: roles.reader }));
    write(client, session, 1, ops);
    expect(await responseOf(client, 'write')).toEqual(first);
    write(client, session, 2, setOps('app:twice', Uint8Array.of(1)));
    const second = await responseOf(client, 'write');
    expect(second).toMatchObject({
      code: Code.PERMISSION_DENIED,
      outcome: Outcome.NOT_COMMITTED,
      exceptions: [{ code: Code.PERMISSION_DENIED }],
    });
    expect(second.exceptions[0]?.message).toContain('token/app needs write on key "app:twice"');
  });

  it('keeps the original reason for an op that had no effect', async () => {
    const { client, session } = await open('app');
    const encoder = new OpsEncoder();
    encoder.add(opFor.delete('app:absent'));
    const ops = encoder.finish(new Uint8Array(8));
    write(client, session, 1, ops);
    const first = await responseOf(client, 'write');
    expect(first.exceptions).toMatchObject([{ code: Code.NOT_FOUND }]);
    await place.setPolicy(node, place.policies.of({ ...roles, app: roles.reader }));
    write(client, session, 1, ops);
    expect(await responseOf(client, 'write')).toEqual(first);
  });

  it('stays denied after the permission is granted: the result is cached', async () => {
    await place.setPolicy(node, place.policies.of({ ...roles, app: grants('x', 'write') }));
    const { client, session } = await open('app');
    const encoder = new OpsEncoder();
    for (const key of ['x:yes', 'app:never']) {
      encoder.add(opFor.set(key, Uint8Array.of(1), 0, false));
    }
    const ops = encoder.finish(new Uint8Array(8));
    write(client, session, 1, ops);
    const denial = { code: Code.OK, exceptions: [{ index: 1, code: Code.PERMISSION_DENIED }] };
    expect(await responseOf(client, 'write')).toMatchObject(denial);
    await place.setPolicy(node, place.policies.of(roles));
    write(client, session, 1, ops);
    expect(await responseOf(client, 'write')).toMatchObject(denial);
    client.read(200, getOps('app:never'));
    expect(await responseOf(client, 'read')).toMatchObject({ results: [{ found: false }] });
  });
});

describe('a session', () => {
  it('cannot be used or closed by another principal', async () => {
    const { client, session } = await open('app');
    write(client, session, 1, setOps('app:mine', Uint8Array.of(1)));
    await responseOf(client, 'write');
    const outsider = place.session(node, 'other');
    await outsider.greet();
    write(outsider, session, 2, setOps('app:mine', Uint8Array.of(2)));
    expect(await responseOf(outsider, 'write')).toMatchObject({
      code: Code.SESSION_CONFLICT,
      outcome: Outcome.NOT_COMMITTED,
    });
    outsider.send({ kind: 'close', transmission: 9, group: 0, session });
    expect(await responseOf(outsider, 'session')).toMatchObject({ code: Code.SESSION_CONFLICT });
    write(client, session, 2, setOps('app:mine', Uint8Array.of(3)));
    expect(await responseOf(client, 'write')).toMatchObject({ code: Code.OK, exceptions: [] });
  });

  it('cannot be opened by a caller that may use no key', async () => {
    const client = place.session(node, 'nothing');
    await client.greet();
    client.send({ kind: 'open', transmission: 1, group: 0, remainingMs: 5000 });
    const rejected = await responseOf(client, 'session');
    expect(rejected.code).toBe(Code.PERMISSION_DENIED);
    expect(rejected.message).toContain('token/nothing needs read or write on some prefix');
  });
});
