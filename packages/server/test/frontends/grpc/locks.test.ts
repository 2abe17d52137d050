// The Locks service on two real nodes, next to the SDK's locks.
import type { Cashe } from '@cashe/client';
import {
  type AcquireResponse,
  type GetHolderResponse,
  LockClaim,
  LocksClient,
  type ObserveResponse,
  type RenewResponse,
} from '@cashe/proto';
import { type CallOptions, credentials, type Metadata, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { Driver } from '../../../../core/store/test/support/driver.js';
import type { RunningNode } from '../../../src/index.js';
import { everything, grants, Place } from '../../support/access-node.js';
import { ApiFixture, failure, Messages, responseOf, until } from '../../support/api-fixture.js';
import { errorInfoOf } from '../../support/error-info.js';

const place = new Place();
const roles = {
  root: everything,
  app: grants('', 'read', 'write'),
  reader: grants('', 'read'),
  writer: grants('', 'write'),
};
const CAPACITY = 200;
const LONG_MS = 600_000;
const failedWith = (reason: string) => ({
  code: status.FAILED_PRECONDITION,
  metadata: { asymmetricMatch: (metadata: Metadata) => errorInfoOf(metadata).reason === reason },
});
const [held, lost] = [failedWith('LOCK_HELD'), failedWith('LOCK_LOST')];
const stubs: LocksClient[] = [];
let node: RunningNode;
let sdk: Cashe<'string'>;
let one: ReturnType<typeof locksAt>;
let other: typeof one;

function locksAt({ clientAddress }: { clientAddress: string }, principal?: string) {
  const stub = new LocksClient(clientAddress, credentials.createInsecure());
  stubs.push(stub);
  const metadata = place.metadata(principal);
  return {
    stub,
    acquire: (claim: LockClaim | undefined, waitMs = 0, options: CallOptions = {}) =>
      responseOf<AcquireResponse>((done) =>
        stub.acquire({ claim, waitMs }, metadata, options, done),
      ),
    register: (claim: LockClaim) =>
      responseOf<AcquireResponse>((done) => stub.register({ claim, waitMs: 0 }, metadata, done)),
    renew: (claim: LockClaim, token: number) =>
      responseOf<RenewResponse>((done) => stub.renew({ claim, token }, metadata, done)),
    release: (claim: LockClaim, token: number) =>
      responseOf((done) => stub.release({ claim, token }, metadata, done)),
    holder: async (key: string) =>
      (await responseOf<GetHolderResponse>((done) => stub.getHolder({ key }, metadata, done)))
        .holder,
    observe: (key: string) => new Messages<ObserveResponse>(stub.observe({ key }, metadata)),
  };
}

const claimOf = (key: string, owner: string, ttlMs = LONG_MS) =>
  LockClaim.create({ key, owner, name: owner, ttlMs });

beforeAll(async () => {
  const policy = place.policies.of(roles);
  // Without TLS, a joining node is anonymous.
  const bindings = [...policy.bindings, { principal: 'anonymous', role: 'root' }];
  const access = { ...policy, bindings };
  node = await place.node({ access, capacity: CAPACITY, metrics: '127.0.0.1:0' });
  const second = await place.node({ id: 'raft1', join: node.clientAddress });
  sdk = await place.client(node, 'root');
  [one, other] = [locksAt(node, 'app'), locksAt(second, 'app')];
  await until(() =>
    other.holder('k').then(
      () => true,
      () => false,
    ),
  );
});

afterAll(async () => {
  for (const stub of stubs) stub.close();
  await place.end();
});

it('gives copies of an Acquire the same token, through any node and after a renewal', async () => {
  const claim = claimOf('copies', 'a');
  const copies = await Promise.all([one, other, one, other].map((at) => at.acquire(claim)));
  const { token } = copies[0];
  expect(copies.map((copy) => copy.token)).toEqual([token, token, token, token]);
  for (const restart of [() => other.renew(claim, token), () => other.acquire(claim)]) {
    await sdk.touch(claim.key, { ttlMs: LONG_MS / 4 });
    expect((await restart()).validMs).toBeLessThan(LONG_MS);
    const entry = await sdk.getEntry(claim.key);
    expect(entry.ttlMs).toBeGreaterThan(LONG_MS / 4);
    expect(entry.revision).toBe(token);
  }
});

it('takes another owner, TTL or principal for another contender', async () => {
  const claim = claimOf('contenders', 'a');
  const { token } = await one.acquire(claim);
  const rivals = [
    [other, { ...claim, owner: 'b' }],
    [other, { ...claim, ttlMs: 1 }],
    [locksAt(node, 'root'), claim],
  ] as const;
  for (const [locks, rival] of rivals) {
    await expect(locks.acquire(rival, 30)).rejects.toMatchObject(held);
    await expect(locks.renew(rival, token)).rejects.toMatchObject(lost);
    await locks.release(rival, token);
    await locks.release(rival, 0);
  }
  expect(await other.holder(claim.key)).toEqual({ name: 'a' });
  await one.release(claim, 0);
  expect(await other.holder(claim.key)).toBeUndefined();
});

it('registers a value for one owner, whose copies get the same token', async () => {
  const claim = { ...claimOf('registered', 'a'), name: '', value: Buffer.from('address') };
  const [{ token }, copy] = await Promise.all([one.register(claim), other.register(claim)]);
  expect([copy.token, await sdk.get(claim.key)]).toEqual([token, 'address']);
  for (const rival of [{ owner: 'b' }, { value: Buffer.from('') }]) {
    await expect(other.register({ ...claim, ...rival })).rejects.toMatchObject(held);
    await expect(other.renew({ ...claim, ...rival }, token)).rejects.toMatchObject(lost);
    await other.release({ ...claim, ...rival }, 0);
  }
  const invalid = { code: status.INVALID_ARGUMENT };
  await expect(one.acquire(claim)).rejects.toMatchObject(invalid);
  for (const wrong of [{ value: undefined }, { name: 'a' }, { value: Buffer.alloc(65_537) }]) {
    await expect(one.register({ ...claim, ...wrong })).rejects.toMatchObject(invalid);
  }
  const cleared = await sdk.grpc.kv.clear({ prefix: claim.key });
  expect(cleared).toMatchObject({ removed: 0, keptLocks: 1 });
  await other.renew(claim, token);
  await one.release(claim, 0);
  expect(await sdk.has(claim.key)).toBe(false);
});

it('takes and releases a free lock with one revision each, and no read', async () => {
  const read = jest.spyOn(Object.getPrototypeOf(new Driver().machine), 'read');
  const claim = claimOf('free', 'a');
  const { revision } = await sdk.set('before', '');
  await one.release(claim, (await one.acquire(claim)).token);
  await sdk.grpc.locks.release({ claim, token: (await sdk.grpc.locks.acquire({ claim })).token });
  await (await sdk.lock(claim.key)).release();
  expect(read.mock.calls.filter(([op]) => op.key === claim.key)).toEqual([]);
  expect((await sdk.set('after', '')).revision).toBe(revision + 7);
  await one.holder(claim.key);
  expect(read.mock.calls.filter(([op]) => op.key === claim.key)).toHaveLength(1);
  read.mockRestore();
});

it('ignores late copies of calls from an earlier acquisition', async () => {
  const claim = claimOf('late', 'a');
  const first = await one.acquire(claim);
  await one.release(claim, first.token);
  const second = await one.acquire(claim);
  await other.release(claim, first.token);
  await expect(other.renew(claim, first.token)).rejects.toMatchObject(lost);
  await other.renew(claim, second.token);
});

it('passes an expired lock to a waiter', async () => {
  const claim = claimOf('expiry', 'a', 300);
  const { token } = await one.acquire(claim);
  expect((await other.acquire(claimOf('expiry', 'b'), LONG_MS)).token).toBeGreaterThan(token);
  await expect(one.renew(claim, token)).rejects.toMatchObject(lost);
});

it('shares elections with the SDK, and reports only changes of the leader', async () => {
  const claim = claimOf('election', 'gopher');
  const { token } = await one.acquire(claim);
  const leaders = other.observe('election');
  expect(await leaders.next()).toEqual({ holder: { name: 'gopher' } });
  expect(await sdk.elected('election')).toBe('gopher');
  const lead = () => expect(one.acquire(claim)).rejects.toMatchObject(held);
  const elected = sdk.elect('election', lead, { candidate: 'sdk' });
  await one.renew(claim, token);
  await one.release(claim, token);
  await elected;
  for (const name of [undefined, 'sdk', undefined]) {
    expect((await leaders.next()).holder?.name).toBe(name);
  }
});

it('keeps a renewed lock in a full or cleared cache, and loses it to a delete', async () => {
  const claim = claimOf('full', 'a');
  const { token } = await one.acquire(claim);
  await one.renew(claim, token);
  await Promise.all(Array.from({ length: 2 * CAPACITY }, (_, at) => sdk.set(`filler${at}`, 'v')));
  expect(await sdk.has('filler0')).toBe(false);
  await one.renew(claim, token);
  await sdk.clear({ all: true });
  await one.renew(claim, token);
  await sdk.delete(claim.key);
  await expect(one.renew(claim, token)).rejects.toMatchObject(lost);
});

it('checks permissions, audits denials and counts the calls', async () => {
  const claim = claimOf('guarded', 'a');
  const denied = { code: status.PERMISSION_DENIED };
  const [reader, writer] = [locksAt(node, 'reader'), locksAt(node, 'writer')];
  for (const locks of [reader, writer]) {
    await expect(locks.acquire(claim)).rejects.toMatchObject(denied);
    await expect(locks.renew(claim, 1)).rejects.toMatchObject(denied);
    await expect(locks.release(claim, 1)).rejects.toMatchObject(denied);
  }
  expect(await writer.observe(claim.key).failure()).toMatchObject(denied);
  const record = { principal: 'token/writer', action: 'write', outcome: 'denied' };
  expect(place.audited).toContainEqual(expect.objectContaining(record));
  const headers = { authorization: `Bearer ${place.policies.secretOf('root')}` };
  const metrics = await fetch(`http://${node.metricsAddress}/metrics`, { headers });
  expect(await metrics.text()).toMatch(/verb="locks.release",code="PERMISSION_DENIED"} 2$/m);

  const observed = reader.observe(claim.key);
  expect(await observed.next()).toEqual({});
  await place.setPolicy(node, place.policies.of({ root: roles.root, app: roles.app }));
  expect(await observed.failure()).toMatchObject({ code: status.UNAUTHENTICATED });
});

it('names what is wrong with a request', async () => {
  const claim = claimOf('invalid', 'a');
  const calls = {
    'claim is missing': () => one.acquire(undefined),
    'owner must': () => one.acquire({ ...claim, owner: '' }),
    'name may': () => one.acquire({ ...claim, name: 'é'.repeat(129) }),
    'ttl_ms is': () => one.acquire({ ...claim, ttlMs: 2 ** 31 }),
    'token is missing': () => one.renew(claim, 0),
    'key is empty': () => one.observe('').next(),
  };
  for (const [text, call] of Object.entries(calls)) {
    const details = expect.stringContaining(text);
    await expect(call()).rejects.toMatchObject({ code: status.INVALID_ARGUMENT, details });
  }
});

it('has one holder and rising tokens, among SDK holders and through a split', async () => {
  const kept = claimOf('kept', 'a');
  const { token: keptToken } = await one.acquire(kept);
  const tokens: number[] = [];
  const work = async ({ token }: { token: number }) => {
    tokens.push(token);
    await sdk.set('sum', String(Number((await sdk.get('sum')) ?? 0) + 1));
  };
  const turns = [one, other, one, other, one].map((locks, at) => async () => {
    const claim = claimOf('contended', `owner${at}`);
    const acquired = await locks.acquire(claim, LONG_MS);
    await work(acquired);
    await locks.release(claim, acquired.token);
  });
  turns.push(() => sdk.withLock('contended', work, { timeoutMs: LONG_MS }));
  const round = () => Promise.all(turns.map((turn) => turn()));
  await round();
  await Promise.all([round(), sdk.admin.splitGroup({ group: 0, into: 2 })]);
  while ((await sdk.admin.listMembers()).splitting !== undefined) await round();
  await round();
  expect(await sdk.get('sum')).toBe(String(tokens.length));
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
  await other.renew(kept, keptToken);
});

it('ends a wait before its deadline, over the quota, on a cancel and at a stop', async () => {
  const api = await ApiFixture.start({ deadlineMarginMs: 3_000 });
  try {
    const locks = locksAt({ clientAddress: api.address });
    const { quotas } = api.dispatcher.blocking;
    await locks.acquire(claimOf('k', 'a'));
    const claim = claimOf('k', 'b');
    const deadline = Date.now() + 6_000;
    await expect(locks.acquire(claim, LONG_MS, { deadline })).rejects.toMatchObject(held);

    const greedy = { principal: 'greedy', address: '' };
    quotas.add(greedy, 1e6);
    const exhausted = { code: status.RESOURCE_EXHAUSTED };
    await expect(locks.acquire(claim, LONG_MS)).rejects.toMatchObject(exhausted);
    quotas.give(greedy, 1e6);

    const leaving = locks.stub.acquire({ claim, waitMs: LONG_MS }, () => undefined);
    const staying = failure((done) => locks.stub.acquire({ claim, waitMs: LONG_MS }, done));
    await until(() => quotas.total === 2);
    leaving.cancel();
    await until(() => quotas.total === 1);
    await api.server.drain(LONG_MS);
    expect(await staying).toMatchObject({ code: status.UNAVAILABLE });
  } finally {
    api.close();
  }
});
