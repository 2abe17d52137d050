import { Code, CodecError } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { decodeEntry, decodeForApply, encodeEntry, partsOf } from '../../src/index.js';
import { batchOf, Driver, payloadOf, restore, setOp, snapshotOf } from '../support/driver.js';

const PART_BYTES = 100;

/** A driver with an open session, and the parts of an entry that sets two keys in it. */
function prepared(fill = 'x') {
  const driver = new Driver();
  driver.session = driver.open();
  const envelopes = [driver.envelope({ sequence: 1, opCount: 2 })];
  const ops = batchOf([setOp('a', fill.repeat(200)), setOp('b', fill.repeat(200))]);
  const whole = encodeEntry(payloadOf({ envelopes, clusterTimeMs: 50 }, [ops]));
  const parts = partsOf(decodeForApply(whole), PART_BYTES);
  const apply = (data) => driver.machine.apply(driver.machine.appliedIndex + 1, data, undefined);
  const values = () => [driver.get('a')?.[0], driver.get('b')?.[0]];
  return { driver, whole, parts, apply, values };
}

const cuts = [1, 2, 3, 4];
const nothing = [undefined, undefined];

describe('an entry in parts', () => {
  it('has the bytes of the whole entry, wherever the cuts fall', () => {
    const { whole } = prepared();
    for (let partBytes = 1; partBytes <= whole.length + 1; partBytes++) {
      const parts = partsOf(decodeForApply(whole), partBytes).map((data) => decodeEntry(data).part);
      expect(parts).toHaveLength(Math.ceil(whole.length / partBytes));
      expect(Buffer.concat(parts.map(({ bytes }) => bytes)).equals(whole)).toBe(true);
    }
  });

  it('keeps no view of a staged part, so that the log can free it', () => {
    const { parts, apply, values } = prepared();
    for (const part of parts) {
      apply(part);
      part.fill(0);
    }
    expect(values()).toEqual(['x', 'x']);
  });

  it('is not allocated ahead if it claims a size that no request can have', () => {
    const { driver, parts, apply } = prepared();
    for (const payload of parts.map(decodeEntry)) {
      apply(encodeEntry({ ...payload, part: { ...payload.part, totalBytes: 2 ** 32 - 1 } }));
    }
    const sizes = driver.machine.staged.parts.map(({ part }) => part.bytes.buffer.byteLength);
    expect(sizes).toHaveLength(parts.length);
    expect(Math.max(...sizes)).toBeLessThan(2 ** 20);
  });

  it('changes nothing before its last part, and then as much as the whole entry', () => {
    const { driver, whole, parts, apply, values } = prepared();
    const before = driver.machine.digest();
    expect(parts).toHaveLength(cuts.length + 1);
    for (const part of parts.slice(0, -1)) expect(apply(part).responses).toEqual([]);
    expect(driver.machine.digest()).toEqual({ ...before, index: before.index + cuts.length });
    expect(apply(parts.at(-1)).responses).toMatchObject([{ code: Code.OK, firstRevision: 1 }]);
    expect(values()).toEqual(['x', 'x']);

    const other = prepared();
    other.apply(whole);
    expect(other.driver.machine.digest().low).toBe(driver.machine.digest().low);
  });

  it.each(cuts)("is discarded by a new leader's no-op after %d parts", (count) => {
    const { driver, parts, apply, values } = prepared();
    parts.slice(0, count).forEach(apply);
    driver.machine.skip(driver.machine.appliedIndex + 1);
    parts.slice(count).forEach(apply);
    expect(values()).toEqual(nothing);
  });

  it.each(cuts)('is discarded by another entry after %d parts', (count) => {
    const { driver, parts, apply, values } = prepared();
    parts.slice(0, count).forEach(apply);
    driver.entry({});
    parts.slice(count).forEach(apply);
    expect(values()).toEqual(nothing);
  });

  it.each(cuts)('is replaced by one that starts after %d parts', (count) => {
    const { parts, apply, values } = prepared();
    parts.slice(0, count).forEach(apply);
    prepared('y').parts.forEach(apply);
    expect(values()).toEqual(['y', 'y']);
  });

  it.each(cuts)('is completed on a snapshot that was taken after %d parts', (count) => {
    const { driver, parts, apply, values } = prepared();
    parts.slice(0, count).forEach(apply);
    const snapshot = snapshotOf(driver.machine);
    driver.machine = restore([snapshot], driver.machine.appliedIndex);
    expect(values()).toEqual(nothing);
    parts.slice(count).forEach(apply);
    expect(values()).toEqual(['x', 'x']);
  });

  it('is rejected if a part is empty or overlong', () => {
    const valid = decodeEntry(prepared().parts[0]);
    const broken = [
      { ...valid, part: { ...valid.part, bytes: new Uint8Array(0) } },
      { ...valid, part: { ...valid.part, totalBytes: PART_BYTES - 1 } },
    ];
    for (const payload of broken) expect(() => encodeEntry(payload)).toThrow(CodecError);
  });
});
