// The simulator checks the rules of leases under faults. These are the cases that it rarely meets.
import { Code, FeatureFormat } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { LeasingShard } from '../support/leasing-shard.js';

const client = { principal: 'client/a', address: '10.0.0.1:4000' };
const granted = { code: Code.OK, state: { hasLease: true } };
const refused = { code: Code.RESOURCE_EXHAUSTED };

it('grants no lease, and logs no mark, until all members are upgraded', () => {
  const shard = new LeasingShard();
  shard.member.formatVersionMax = FeatureFormat.clientLeases - 1;
  expect([shard.sync(client), shard.store.hasLeaseMark]).toMatchObject([refused, false]);
  shard.member.formatVersionMax = FeatureFormat.clientLeases;
  expect(shard.sync(client, { sequence: 2 })).toMatchObject(granted);
});

it('grants no lease while the mark is being set or cleared', () => {
  const shard = new LeasingShard();
  const unapplied: (() => void)[] = [];
  shard.unapplied = unapplied;
  for (const entryCount of [1, 2]) {
    const outcome = shard.sync(client);
    for (let left = entryCount; left > 0; left--) {
      expect(outcome).toEqual({});
      unapplied.shift()!();
      shard.pass(10);
    }
    expect([outcome, shard.store.hasLeaseMark]).toMatchObject([granted, true]);
    for (const ms of [1_000, 61_000]) shard.pass(ms);
  }
});

it('lets no overtaken request replace the prefixes of a lease, or return it', () => {
  const shard = new LeasingShard();
  expect(shard.sync(client, { sequence: 3 })).toMatchObject(granted);
  expect(shard.sync(client, { sequence: 1 }, ['other']).code).toBe(Code.STALE);
  expect(shard.send(client, { sequence: 2 }).code).toBe(Code.STALE);
  shard.send({ ...client, principal: 'client/b' }, { sequence: 4 });
  shard.changeCount += 1;
  const waiting = shard.wait(client);
  expect(waiting).toEqual({});
  shard.send(client, { sequence: 4 });
  expect(waiting.code).toBe(Code.OK);
});

it('ends no wait for an invalidation that this leader has not applied', () => {
  expect(new LeasingShard().wait(client, 2).code).toBe(Code.NOT_LEADER);
});

it('names the holder that an invalidation waits for, once', () => {
  const shard = new LeasingShard();
  shard.sync(client, { holder: 'shop 1f' });
  shard.changeCount += 1;
  const waiting = shard.wait(client);
  for (let left = 11; left > 0; left--) shard.pass(50);
  expect(waiting.code).toBe(Code.OK);
  const message = 'an invalidation waits for a slow lease holder';
  expect(shard.warnings).toEqual([{ message, group: 0, client: 'shop 1f', ...client }]);
});

it('grants no lease until the outcome of a hand-off is known, however long that takes', () => {
  const shard = new LeasingShard();
  shard.sync(client);
  expect(shard.leases.beginHandOff()).toBeUndefined();
  shard.pass(550);
  const end = shard.leases.beginHandOff()!;
  shard.pass(10_000);
  expect(shard.sync(client, { sequence: 2 })).toMatchObject(refused);
  end();
  shard.pass(1_000);
  expect(shard.sync(client, { sequence: 3 })).toMatchObject(granted);
});

it('spreads the responses to many holders over several ticks', () => {
  const shard = new LeasingShard();
  const holders = Array.from({ length: 400 }, (_, at) => `${at}`);
  for (const holder of holders) shard.sync(client, { holder });
  const held = holders.map((holder) => shard.sync(client, { holder, sequence: 2 }));
  const answered = (): number => held.filter(({ code }) => code !== undefined).length;
  expect(answered()).toBe(0);
  shard.changeCount += 1;
  shard.wait(client);
  expect(answered()).toBe(256);
  shard.pass(30);
  expect(answered()).toBe(400);
});

it('responds to any bytes', () => {
  const shard = new LeasingShard();
  const property = fc.property(fc.uint8Array({ maxLength: 12 }), (bytes) => {
    expect(shard.send(client, bytes).code).toBeDefined();
  });
  fc.assert(property, { numRuns: 500 });
  expect(shard.sync(client, {}, ['x'.repeat(40_000)]).code).toBe(Code.INVALID_ARGUMENT);
});
