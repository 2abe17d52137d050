// On three nodes: a forwarded call keeps its principal, and the serving node authorizes it.

import { freePorts } from '@cashe/bench';
import type { Cashe } from '@cashe/client';
import { type Metadata, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { codeOf, everything, grants, Place } from '../support/access-node.js';
import { responseOf, until } from '../support/api-fixture.js';

const roles = {
  root: everything,
  app: grants('app:', 'read', 'write'),
  reader: grants('', 'read'),
};

const place = new Place();
let nodes: RunningNode[] = [];
let leader: RunningNode;
let follower: RunningNode;

beforeAll(async () => {
  const ports = await freePorts(6);
  const founders = [0, 1, 2].map((i) => ({
    id: `n${i}`,
    client: `127.0.0.1:${ports[2 * i]}`,
    raft: `127.0.0.1:${ports[2 * i + 1]}`,
  }));
  const access = place.policies.of(roles);
  for (const { id, client, raft } of founders) {
    nodes.push(await place.start({ id, founders, listen: client, raftListen: raft, access }));
  }
  await Promise.all(nodes.map((node) => node.ready));
  const members = await responseOf<{ members: { nodeId: string; leader: boolean }[] }>((done) =>
    place.cluster(nodes[0] as RunningNode).listMembers({}, place.metadata('root'), done),
  );
  const leading = members.members.find((member) => member.leader)?.nodeId;
  leader = nodes.find((node) => node.id === leading) as RunningNode;
  follower = nodes.find((node) => node.id !== leading) as RunningNode;
});
beforeEach(() => {
  place.audited.splice(0);
});
afterAll(async () => {
  nodes = [];
  await place.end();
});

/** A client that sends every call to the follower, which forwards it. */
const through = (name: string): Promise<Cashe<'string'>> =>
  place.client(follower, name, { tuning: { linksMax: 1 } });

const grpcCode = async (promise: Promise<unknown>): Promise<string | undefined> =>
  status[Number(await codeOf(promise))] ?? 'OK';

describe('a call to a follower', () => {
  it('is authorized by the leader for the principal that the follower found', async () => {
    const [app, reader] = [await through('app'), await through('reader')];
    expect(await codeOf(app.set('app:1', 'v'))).toBe('OK');
    expect(await codeOf(app.get('other'))).toBe('PERMISSION_DENIED');
    expect(await codeOf(reader.get('app:1'))).toBe('OK');
    expect(await codeOf(reader.set('app:1', 'w'))).toBe('PERMISSION_DENIED');
    const many = app.setMany({ 'app:2': 'v', other: 'v' });
    expect(await codeOf(many)).toBe('PERMISSION_DENIED');
    expect(await reader.getMany(['app:1', 'app:2', 'other'])).toEqual(['v', 'v', undefined]);
    const denied = place.audited.map(({ principal, action, outcome }) => [
      principal,
      action,
      outcome,
    ]);
    expect(denied).toContainEqual(['token/app', 'read', 'denied']);
    expect(denied).toContainEqual(['token/reader', 'write', 'denied']);
  });

  it('runs unary calls of two principals in two sessions', async () => {
    const kv = place.kv(follower);
    const set = (name: string, key: string): Promise<unknown> =>
      responseOf((done) =>
        kv.set({ key, value: new Uint8Array(1), keepTtl: false }, place.metadata(name), done),
      );
    // Sent in the same tick: in a shared session they would form one batch under one principal.
    expect(
      await Promise.all([
        grpcCode(set('app', 'app:u')),
        grpcCode(set('root', 'root:u')),
        grpcCode(set('reader', 'app:u')),
        grpcCode(set('app', 'root:u')),
      ]),
    ).toEqual(['OK', 'OK', 'PERMISSION_DENIED', 'PERMISSION_DENIED']);
  });

  it('for a stale read is authorized by the follower, using its own policy', async () => {
    const app = await through('app');
    await app.set('app:s', 'v');
    const stale = (key: string): Promise<string> => codeOf(app.get(key, { consistency: 'stale' }));
    expect([await stale('app:s'), await stale('other')]).toEqual(['OK', 'PERMISSION_DENIED']);
    await place.setPolicy(leader, place.policies.of({ ...roles, app: grants('b:', 'read') }));
    let code = 'OK';
    await until(() => {
      void stale('app:s').then((next) => {
        code = next;
      });
      return code === 'PERMISSION_DENIED';
    });
    await place.setPolicy(leader, place.policies.of(roles));
  });
});

describe('cluster calls through a follower', () => {
  const admin = (
    name: string | undefined,
    run: (metadata: Metadata, done: (error: never, value: unknown) => void) => void,
  ): Promise<string | undefined> =>
    grpcCode(responseOf((done) => run(place.metadata(name), done as never)));

  it('need admin to change anything, and authentication to read', async () => {
    const cluster = place.cluster(follower);
    const calls = {
      removeMember: (metadata: Metadata, done: never) =>
        cluster.removeMember({ nodeId: 'nobody', replace: false }, metadata, done),
      transfer: (metadata: Metadata, done: never) =>
        cluster.transferLeadership({ group: 0, nodeId: 'nobody' }, metadata, done),
      getAccess: (metadata: Metadata, done: never) => cluster.getAccess({}, metadata, done),
      listMembers: (metadata: Metadata, done: never) => cluster.listMembers({}, metadata, done),
      status: (metadata: Metadata, done: never) => cluster.status({}, metadata, done),
    };
    const outcome = async (name: string | undefined) =>
      Object.fromEntries(
        await Promise.all(
          Object.entries(calls).map(async ([call, run]) => [call, await admin(name, run as never)]),
        ),
      );
    const denied = 'PERMISSION_DENIED';
    const reported = { listMembers: 'OK', status: 'OK' };
    const rejected = { removeMember: denied, transfer: denied, getAccess: denied };
    expect(await outcome('app')).toEqual({ ...rejected, ...reported });
    // Anonymous callers may list members and read the status, because without TLS a joining node is
    // anonymous and needs both.
    expect(await outcome(undefined)).toEqual({ ...rejected, ...reported });
    expect(await outcome('root')).toEqual({
      removeMember: 'NOT_FOUND',
      transfer: 'INVALID_ARGUMENT',
      getAccess: 'OK',
      ...reported,
    });
    const audited = place.audited.filter(({ action }) => action === 'removeMember');
    const [app, anonymous, root] = ['token/app', 'anonymous', 'token/root'].map((principal) =>
      audited.find((line) => line['principal'] === principal),
    );
    // The leader's audit line names the follower that forwarded the call.
    const source = expect.stringMatching(/^127\.0\.0\.1:\d+$/);
    const via = expect.stringMatching(/^n\d$/);
    const line = { audit: true, action: 'removeMember', target: 'nobody', source, via };
    expect(app).toEqual({ ...line, principal: 'token/app', outcome: 'denied' });
    expect(anonymous).toEqual({ ...line, principal: 'anonymous', outcome: 'denied' });
    expect(root).toMatchObject({ ...line, principal: 'token/root', outcome: 'failed' });
  });

  it('cannot lock everyone out, and concurrent policy changes do not merge', async () => {
    const cluster = place.cluster(follower);
    const { app: _, ...others } = roles;
    const lockedOut = place.setPolicy(follower, place.policies.of({ app: roles.app }));
    expect(await grpcCode(lockedOut)).toBe('INVALID_ARGUMENT');
    const stale = { roles: [], bindings: [], tokens: [] };
    const late = responseOf((done) =>
      cluster.setAccess({ policy: stale, expectedRevision: 1 }, place.metadata('root'), done),
    );
    expect(await grpcCode(late)).not.toBe('OK');
    await place.setPolicy(follower, place.policies.of(others));
    expect((await place.policy(follower)).tokens.map(({ name }) => name)).toEqual([
      'root',
      'reader',
    ]);
    await place.setPolicy(follower, place.policies.of(roles));
  });
});
