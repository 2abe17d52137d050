/** Quota scenarios for client leases. */
import { Code } from '@cashe/codec';
import { expect } from '@jest/globals';
import { LeasingShard } from '../../../../core/host/test/support/leasing-shard.js';
import { originOf } from '../../support/origins.js';

const LEASE_HOLDERS_MAX = 2_048;
const LEASE_WAITS_MAX = 4_096;
const greedy = originOf('client/greedy');
const honest = originOf('client/honest');

export async function leaseHolders(): Promise<void> {
  const shard = new LeasingShard();
  const all = Array.from({ length: LEASE_HOLDERS_MAX }, (_, at) =>
    shard.sync(greedy, { holder: `${at}` }),
  );
  expect(all.at(-1)?.code).toBe(Code.RESOURCE_EXHAUSTED);
  expect(shard.sync(honest).state?.hasLease).toBe(true);
}

export async function leaseWaits(): Promise<void> {
  const shard = new LeasingShard();
  shard.sync(honest);
  shard.changeCount += 1;
  const all = Array.from({ length: LEASE_WAITS_MAX }, () => shard.wait(greedy));
  expect(all.at(-1)?.code).toBe(Code.BUSY);
  const waiting = shard.wait(honest);
  shard.sync(honest, { sequence: 2 });
  expect(waiting.code).toBe(Code.OK);
}
