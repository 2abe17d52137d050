import {
  Code,
  encodeIdempotencyToken,
  idempotencyErrors,
  type Op,
  opFor,
  RecordPool,
} from '@cashe/codec';
import { checkInvariants } from '../src/invariants.js';
import { batchOf, Driver, restore, scanAll, setOp } from './support/driver.js';
import { commit, effectFor } from './support/effects.js';
import { Migration } from './support/migration.js';

const TTL_MS = 1000;
const add = opFor.increment('n', { by: 1 });

function keyed(op: Op, key = 'first', request = op.key): Op {
  const [id, fingerprint] = [key.padEnd(12), request.padEnd(8).slice(0, 8)];
  const token = { id, fingerprint, step: 1, ttlMs: TTL_MS, records: 'all', anchor: '' } as const;
  return { ...op, idempotency: encodeIdempotencyToken(token) };
}

function writeAs(principal: string, driver: Driver, op: Op) {
  const envelopes = [driver.envelope({ principal, session: driver.open(principal), sequence: 1 })];
  return driver.entry({ envelopes }, [batchOf([op])]).responses[0].exceptions[0];
}

it('returns the first result and revision until the record expires', () => {
  const driver = new Driver();
  driver.write([keyed(add), add]);
  driver.clock(TTL_MS - 1);
  expect(driver.write([keyed(add), setOp('k', 'v')])).toMatchObject({
    firstRevision: 3,
    exceptions: [{ index: 0, code: Code.OK, revision: 1, counted: { count: 1 } }],
  });
  driver.clock(TTL_MS);
  expect(driver.machine.stats()).toMatchObject({ idempotencyBytes: 0, expiries: 0, entries: 2 });
  driver.write([keyed(add)]);
  expect(driver.get('n')).toBe('3');
});

it('keeps records through evictions, a flush and a snapshot, and counts none as a key', () => {
  const driver = new Driver({ entriesMax: 2 });
  const long = keyed(setOp('k'.repeat(16_384), 'v'), 'long');
  driver.write([keyed(add), long]);
  for (const key of 'abcd') driver.set(key, 'v');
  expect(driver.machine.keyCount()).toBe(2);
  commit(driver, [effectFor.flush(0)]);
  const { machine } = driver;
  const { appliedIndex } = machine;
  machine.beginSnapshot();
  driver.clock(TTL_MS);
  checkInvariants(machine);
  driver.machine = restore(scanAll(machine), appliedIndex);
  driver.clusterTimeMs = 0;
  expect(driver.write([keyed(add), long]).firstRevision).toBe(0);
  expect(driver.machine.stats()).toMatchObject({ entries: 0, bytes: 0 });
  checkInvariants(driver.machine);
});

it('deletes from a full cache, and runs a write again that had no room', () => {
  const driver = new Driver({ entriesMax: 1, eviction: 'noeviction' });
  driver.set('old', 'v');
  expect(driver.write([keyed(add)]).exceptions[0].code).toBe(Code.RESOURCE_EXHAUSTED);
  driver.write([keyed(opFor.delete('old'), 'second'), keyed(add), keyed(add)]);
  expect(driver.get('n')).toBe('1');
});

it('gives each principal its own keys and a share of the memory', () => {
  const driver = new Driver({ sessionBytesMax: 10_000, bytesMax: 100_000, valueBytesMax: 1024 });
  const results = Array.from({ length: 40 }, (_, at) => driver.write([keyed(add, `${at}`)]));
  const stored = results.filter(({ firstRevision }) => firstRevision > 0).length;
  expect(results[39].exceptions[0].message).toBe(idempotencyErrors.IDEMPOTENCY_MEMORY_FULL);
  expect(writeAs('alice', driver, keyed(add, '0')).counted.count).toBe(1);
  expect(writeAs('bob', driver, keyed(add, '0')).counted.count).toBe(stored + 1);
  expect(driver.machine.stats().idempotencyBytes).toBeLessThan(10_000);
});

it('migrates the record of a write that changed nothing, in the format that has records', () => {
  const migration = new Migration();
  const remove = keyed(opFor.delete('k'));
  migration.source.write([remove]);
  migration.begin();
  expect(migration.finish()).toBe(Code.OK);
  expect(migration.formatMax).toBe(19);
  migration.target.set('k', 'v');
  expect(migration.target.write([remove]).exceptions[0].code).toBe(Code.NOT_FOUND);
});

it('keeps its limit when the shard lends its memory', () => {
  const { machine } = new Driver({ sessionBytesMax: 64 << 20, slotsPerNode: 1024 });
  const bytesLeft = () => machine.keyView(0).idempotencyBytesLeft('', RecordPool.ALLOWANCE);
  const before = bytesLeft();
  const grant = { slots: 1, partner: 0, pool: 0, imported: { bytes: 0, entries: 0 } };
  machine.restoreSlots({ ...machine.slots.state, grant });
  expect(machine.sessionBytesMax()).toBeLessThan(64 << 20);
  expect(bytesLeft()).toBe(before);
});
