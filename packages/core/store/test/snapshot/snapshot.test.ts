/** Taking and restoring snapshots. */

import { DecodedOp, keySpanOf, opFor } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import {
  checkInvariants,
  createRestorer,
  RESTORE_PER_STEP_MAX,
  StateMachineError,
} from '../../src/index.js';
import { RESTORE_BUFFER_BYTES_MAX } from '../../src/limits.js';
import { batchOf, Driver, restore, scanAll, setOp, snapshotOf, textOf } from '../support/driver.js';

function filled(count: number, settings = {}): Driver {
  const driver = new Driver(settings);
  for (let at = 0; at < count; at += 1000) {
    const size = Math.min(1000, count - at);
    driver.write(Array.from({ length: size }, (_, offset) => setOp(`k${at + offset}`, `v${at}`)));
  }
  return driver;
}

describe('a snapshot', () => {
  it('contains the state at its start, despite concurrent writes', () => {
    const driver = filled(3000, { entriesMax: 3000 });
    const { machine } = driver;
    const { appliedIndex } = machine;
    const expected = snapshotOf(machine);
    machine.beginSnapshot();
    const chunks: Uint8Array[] = [];
    for (let at = 0; at < 3000; at += 100) {
      const chunk = machine.scanSnapshot(2000);
      if (chunk !== undefined) chunks.push(chunk);
      const ops = Array.from({ length: 100 }, (_, offset) => setOp(`k${2999 - at - offset}`, 'w'));
      driver.write([...ops, opFor.delete(`k${at}`), setOp(`new${at}`, 'x'), setOp(`b${at}`, 'y')]);
      checkInvariants(machine);
    }
    chunks.push(...scanAll(machine, 2000));
    expect(Buffer.concat(chunks).equals(expected)).toBe(true);
    const copy = restore(chunks, appliedIndex);
    expect(copy.digest()).toEqual(machine.digestAt(appliedIndex));
    expect(textOf(copy.read(DecodedOp.of(opFor.get('k2999')), 0))).toBe('v2000');
  });

  it('includes cached responses acknowledged while it is written', () => {
    const driver = new Driver();
    driver.session = driver.open();
    for (const sequence of [1, 2, 3, 4]) {
      const envelope = driver.envelope({ sequence, firstOutstanding: 1 });
      driver.entry({ envelopes: [envelope] }, [batchOf([setOp('a', '1')])]);
    }
    const { machine } = driver;
    const { appliedIndex } = machine;
    machine.beginSnapshot();
    const chunks = [1, 2, 3].map(() => machine.scanSnapshot(1)!);
    driver.sequence = 4;
    driver.set('a', '2');
    chunks.push(...scanAll(machine, 1));
    expect(restore(chunks, appliedIndex).digest()).toEqual(machine.digestAt(appliedIndex));
  });

  it('runs one at a time and can be aborted', () => {
    const driver = filled(10);
    const { machine } = driver;
    expect(() => machine.scanSnapshot(100)).toThrow(StateMachineError);
    machine.beginSnapshot();
    expect(() => machine.beginSnapshot()).toThrow(StateMachineError);
    driver.set('k1', 'changed');
    machine.endSnapshot();
    machine.endSnapshot();
    expect(snapshotOf(machine).includes('changed')).toBe(true);
    checkInvariants(machine);
  });

  it('is written in chunks of about the requested size', () => {
    const driver = filled(2000);
    driver.machine.beginSnapshot();
    const chunks = scanAll(driver.machine, 4096);
    expect(chunks.length).toBeGreaterThan(10);
    expect(Math.max(...chunks.map((chunk) => chunk.length))).toBeLessThan(4096 + 100);
  });
});

describe('a restore', () => {
  it('accepts chunks split at any byte', () => {
    const driver = filled(50);
    driver.set('big', 'x'.repeat(20_000));
    const { machine } = driver;
    const bytes = snapshotOf(machine);
    for (const size of [1, 2, 7, 1000, bytes.length]) {
      const chunks: Uint8Array[] = [];
      for (let at = 0; at < bytes.length; at += size) chunks.push(bytes.subarray(at, at + size));
      const copy = restore(chunks, machine.appliedIndex);
      expect(copy.digest()).toEqual(machine.digest());
      checkInvariants(copy);
    }
  });

  it('inserts a bounded number of records per step', () => {
    const driver = filled(2 * RESTORE_PER_STEP_MAX);
    const restorer = createRestorer();
    restorer.push(snapshotOf(driver.machine));
    // Reading the header and presizing the index take separate steps.
    const steps = Array.from({ length: 5 }, () => restorer.step());
    expect(steps).toEqual([false, false, false, false, true]);
    expect(restorer.finish(driver.machine.appliedIndex).stats()).toEqual(driver.machine.stats());
  });

  it('keeps the order of eviction', () => {
    const driver = new Driver({ entriesMax: 3 });
    driver.write([setOp('a', '1'), setOp('b', '1'), setOp('c', '1')]);
    driver.entry({ recencyHints: ['a'].map(keySpanOf) });
    const { appliedIndex } = driver.machine;
    const bytes = snapshotOf(driver.machine);
    driver.machine = restore([bytes], appliedIndex);
    driver.set('d', '1');
    expect([driver.get('a'), driver.get('b')]).toEqual(['1', undefined]);
  });

  it('keeps expiries', () => {
    const driver = new Driver();
    driver.write([setOp('a', '1', 10), setOp('b', '1', 20), setOp('c', '1')]);
    driver.machine = restore([snapshotOf(driver.machine)], driver.machine.appliedIndex);
    expect(driver.machine.nextExpiryMs()).toBe(10);
    driver.clock(10);
    expect(driver.machine.nextExpiryMs()).toBe(20);
  });

  it.each<[string, (bytes: Buffer) => Uint8Array]>([
    ['cut off', (bytes) => bytes.subarray(0, -1)],
    ['without its last record', (bytes) => bytes.subarray(0, bytes.lastIndexOf('k9') - 4)],
    ['with a changed value', (bytes) => replaced(bytes, 'v0', 'w0')],
    ['with a changed key', (bytes) => replaced(bytes, 'k7', 'kk')],
    ['with a repeated key', (bytes) => replaced(bytes, 'k7', 'k8')],
    ['twice', (bytes) => Buffer.concat([bytes, bytes])],
    [
      'of a newer format',
      (bytes) => Buffer.concat([bytes.subarray(0, 4), Buffer.from([9]), bytes.subarray(5)]),
    ],
    ['with an unknown message', (bytes) => Buffer.concat([bytes, Buffer.from([0x3a, 0])])],
    ['with no message', (bytes) => Buffer.concat([bytes, Buffer.from([0x08, 1])])],
    ['without a beginning', (bytes) => bytes.subarray(bytes.indexOf('k0') - 4)],
    ['of nothing', () => new Uint8Array(0)],
  ])('rejects a snapshot %s', (_name, damage) => {
    const { machine } = filled(10);
    const bytes = damage(snapshotOf(machine));
    expect(() => restore([bytes], machine.appliedIndex)).toThrow(StateMachineError);
  });

  it('rejects an index other than the snapshot’s', () => {
    const { machine } = filled(1);
    const bytes = snapshotOf(machine);
    expect(() => restore([bytes], machine.appliedIndex + 1)).toThrow(StateMachineError);
  });

  it('rejects input that overflows its buffer', () => {
    const restorer = createRestorer();
    const chunk = new Uint8Array(16 << 20);
    for (let at = 0; at < RESTORE_BUFFER_BYTES_MAX; at += chunk.length) restorer.push(chunk);
    expect(() => restorer.push(chunk)).toThrow(StateMachineError);
  });

  it.each([1, 200])(
    'survives a damaged byte with an error or the right state (step %d)',
    (step) => {
      const { machine } = filled(20);
      const good = snapshotOf(machine);
      let rejected = 0;
      for (let at = 0; at < good.length; at += step) {
        const bytes = Buffer.from(good);
        bytes[at]! ^= 0x41;
        try {
          expect(restore([bytes], machine.appliedIndex).digest()).toEqual(machine.digest());
        } catch (error) {
          expect(error).toBeInstanceOf(StateMachineError);
          rejected++;
        }
      }
      expect(rejected).toBeGreaterThan(0);
    },
  );
});

function replaced(bytes: Buffer, from: string, to: string): Buffer {
  const copy = Buffer.from(bytes);
  copy.write(to, copy.indexOf(from));
  return copy;
}
