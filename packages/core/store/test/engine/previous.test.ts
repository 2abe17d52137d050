// A write that returns the previous value must return the same value on every retry, and caching
// such values must leave space for other writes. Uses values of the maximum size.
import {
  BATCH_OPS_MAX,
  Code,
  decodeOps,
  deriveLimits,
  opFor,
  PREVIOUS_OPS_MAX,
  provided,
  returningPrevious,
} from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { checkInvariants } from '../../src/index.js';
import { batchOf, Driver, restore, setOp, snapshotOf, text } from '../support/driver.js';

const MIB = 1024 * 1024;
const take = (key: string) => returningPrevious(opFor.delete(key));

function reported(value: string, revision: number): object {
  return { previous: { value: text(value), revision } };
}

describe('a write that returns the previous value', () => {
  it('returns the value and its revision, or nothing for a new key', () => {
    const driver = new Driver();
    const set = (value: string) => returningPrevious(setOp('a', value));
    const { exceptions, firstRevision } = driver.write([set('one'), set('two'), take('a')]);
    expect(exceptions).toMatchObject([
      reported('one', firstRevision),
      reported('two', firstRevision + 1),
    ]);
    expect(driver.write([take('a')]).exceptions).toMatchObject([{ code: Code.NOT_FOUND }]);
  });

  it('returns the current value when its condition fails', () => {
    const driver = new Driver();
    const revision = driver.set('a', 'one').firstRevision;
    const op = returningPrevious(provided(setOp('a', 'two'), { ifAbsent: true }));
    expect(driver.write([op]).exceptions).toMatchObject([
      { code: Code.CONDITION_FAILED, revision, ...reported('one', revision) },
    ]);
    expect(driver.get('a')).toBe('one');
  });

  it('gives the value to only one of two deletes, also on retry', () => {
    const driver = new Driver();
    driver.set('a', 'job');
    const taken = driver.write([take('a')]);
    const envelope = driver.envelope({});
    const again = driver.entry({ envelopes: [envelope] }, [batchOf([take('a')])]);
    expect(again.responses).toEqual([taken]);
    expect(driver.write([take('a')]).exceptions).toMatchObject([{ code: Code.NOT_FOUND }]);
  });

  it('does not pin the page that held the value', () => {
    const driver = new Driver();
    driver.set('a', 'x'.repeat(40_000));
    const [exception] = driver.write([take('a')]).exceptions;
    expect(exception?.previous?.value.buffer.byteLength).toBe(40_000);
  });

  it('keeps its response across a snapshot', () => {
    const driver = new Driver();
    driver.set('a', 'one');
    driver.write([take('a')]);
    const { appliedIndex } = driver.machine;
    const restored = restore([snapshotOf(driver.machine)], appliedIndex);
    expect(restored.digest()).toEqual(driver.machine.digest());
    checkInvariants(restored);
  });
});

describe('the limit on previous values', () => {
  it('keeps a batch’s response within one message', () => {
    const limits = deriveLimits(2 ** 20);
    const decode = (count: number) =>
      decodeOps(batchOf(Array(count).fill(take('a'))), { kind: 'write', limits });
    expect(decode(PREVIOUS_OPS_MAX)).toMatchObject({ kind: 'ops', rejections: [] });
    expect(decode(PREVIOUS_OPS_MAX + 1)).toMatchObject({ kind: 'rejected', code: Code.TOO_LARGE });
    const responded = PREVIOUS_OPS_MAX * 2 ** 20 + BATCH_OPS_MAX * 80;
    expect(responded).toBeLessThan(limits.messageBytesMax);
  });

  it.each([
    [MIB, 16 * MIB, Code.UNKNOWN_OUTCOME],
    [8 * MIB, 16 * MIB, Code.OK],
    [MIB, 8 * MIB, Code.OK],
  ])(
    'with a table of %i and values of up to %i bytes, a retry gets code %i',
    (sessionBytesMax, valueBytesMax, code) => {
      const driver = new Driver({ sessionBytesMax, valueBytesMax });
      driver.set('a', 'x'.repeat(0.75 * MIB));
      driver.set('b', 'small');
      const ops = [take('a'), take('b')];
      expect(driver.write(ops).exceptions[0].previous.value.length).toBe(0.75 * MIB);
      const digest = { ...driver.machine.digest() };
      driver.machine = restore([snapshotOf(driver.machine)], driver.machine.appliedIndex);
      expect(driver.machine.digest()).toEqual(digest);
      const [again] = driver.entry({ envelopes: [driver.envelope({ opCount: 2 })] }, [
        batchOf(ops),
      ]).responses;
      expect(again.exceptions.map((one) => [one.code, one.previous?.value.length])).toEqual([
        [code, code === Code.OK ? 0.75 * MIB : undefined],
        [Code.OK, 5],
      ]);
      checkInvariants(driver.machine);
    },
  );

  it('leaves space for other writes, and clears on acknowledgement', () => {
    const driver = new Driver({ sessionBytesMax: 4 * MIB });
    const session = driver.open();
    const write = (sequence: number, op: ReturnType<typeof take>, firstOutstanding = 1) => {
      const numbers = { session, sequence, firstOutstanding, crc: sequence };
      const envelopes = [driver.envelope(numbers)];
      const [response] = driver.entry({ envelopes }, [batchOf([op])]).responses;
      return response?.code === Code.OK
        ? (response.exceptions[0]?.code ?? Code.OK)
        : response?.code;
    };
    for (const key of ['a', 'b', 'c', 'd']) driver.set(key, 'x'.repeat(MIB));
    for (const [at, key] of ['a', 'b', 'c'].entries())
      expect(write(at + 1, take(key))).toBe(Code.OK);
    expect(write(4, take('d'))).toBe(Code.RESOURCE_EXHAUSTED);
    expect(write(5, setOp('e', 'other'))).toBe(Code.OK);
    expect(driver.get('d')).toHaveLength(MIB);
    expect(write(6, take('d'), 6)).toBe(Code.OK);
    checkInvariants(driver.machine);
  });
});
