// Every replica must decode an increment's arguments and a counter identically, or reject them.

import {
  COUNT_MAX,
  COUNT_MIN,
  countOf,
  createReader,
  createWriter,
  decodeStep,
  encodeStep,
  isWide,
  stepError,
} from '@cashe/codec';
import { Step } from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { decodeStepArguments } from '../../src/ops/gen/values.js';
import { int64 } from '../support/arbitraries.js';
import { holds } from '../support/holds.js';

const most = Number.MAX_SAFE_INTEGER;
const count = fc.oneof(fc.maxSafeInteger(), fc.constantFrom(-most, most, 0, -1));

describe('increment arguments', () => {
  it('encode like generated code and round-trip', () => {
    const steps = fc.record(
      { by: count, initial: count, min: count, max: count, renewTtl: fc.constant(true) },
      { requiredKeys: [] },
    );
    holds(
      fc.property(steps, (step) => {
        const bytes = encodeStep(step);
        expect(Buffer.from(bytes)).toEqual(
          Buffer.from(Step.encode(Step.fromPartial(step)).finish()),
        );
        const full = { by: 1, initial: 0, min: -most, max: most, renewTtl: false, ...step };
        expect(decodeStep(bytes)).toEqual(full.min > full.max ? undefined : full);
      }),
    );
  });

  it('are rejected unless canonically encoded', () => {
    holds(
      fc.property(fc.uint8Array({ maxLength: 24 }), (bytes) => {
        const step = decodeStep(bytes);
        if (step === undefined) return;
        expect(encodeStep(isWide(step) ? decodeStepArguments(bytes) : Step.decode(bytes))).toEqual(
          bytes,
        );
      }),
      { numRuns: 1_000 },
    );
  });

  it('select 64-bit mode if a number exceeds the safe range', () => {
    holds(
      fc.property(int64, int64, (by, initial) => {
        const isWide = typeof by === 'bigint' || typeof initial === 'bigint';
        const [min, max] = isWide ? [COUNT_MIN, COUNT_MAX] : [-most, most];
        const bytes = encodeStep({ by, initial });
        expect(decodeStep(bytes)).toEqual({ by, initial, min, max, renewTtl: false });
      }),
    );
    expect(decodeStep(encodeStep({ max: COUNT_MAX }))).toMatchObject({ min: COUNT_MIN, by: 1 });
    expect(decodeStep(encodeStep({ by: 5n, min: -5n }))).toMatchObject({ min: -5, by: 5 });
  });

  it('from a client are accepted in any valid encoding', () => {
    const unknown = Uint8Array.of(0x08, 0x82, 0x80, 0x00, 0x72, 1, 7);
    expect([decodeStepArguments(unknown), decodeStep(unknown)]).toEqual([{ by: 2 }, undefined]);
    expect(() => decodeStepArguments(Uint8Array.of(0x08, 0xff))).toThrow('truncated');
  });

  it('must be integers in range', () => {
    expect(stepError({ by: 2n ** 63n })).toContain('by must be an integer');
    expect(stepError({ by: 0.5 })).toContain('by must be an integer');
    expect(stepError({ max: most + 1 })).toContain('max must be an integer');
    expect(stepError({ min: 2, max: 1 })).toBe('min is larger than max');
    expect(stepError({ by: -most, min: 0, max: 0 })).toBeUndefined();
  });
});

describe('a counter', () => {
  it.each([
    ['0', 0],
    ['-7', -7],
    [String(most), most],
    [String(-most), -most],
    ['9007199254740992', 2n ** 53n],
    [String(COUNT_MAX), COUNT_MAX],
    [String(COUNT_MIN), COUNT_MIN],
    ...['', '-', '-0', '007', '+1', '1.0', '1e3', ' 1', '9223372036854775808', '1'.repeat(99)].map(
      (text) => [text, undefined] as const,
    ),
  ])('of %j is %p', (text, expected) => {
    expect(countOf(Buffer.from(text))).toBe(expected);
  });
});

it('encodes and decodes any int64 like protobuf', () => {
  const edges = [0, -1, 127, 128, most, -most, 2n ** 53n, -(2n ** 53n), COUNT_MAX, COUNT_MIN];
  const check = (count: number | bigint): void => {
    const writer = createWriter();
    writer.int64Always(1, count);
    const bytes = writer.finish();
    const groups: number[] = [];
    let rest = BigInt.asUintN(64, BigInt(count));
    for (; rest > 127n; rest >>= 7n) groups.push(Number(rest % 128n) + 128);
    expect([...bytes]).toEqual([8, ...groups, Number(rest)]);
    const reader = createReader(bytes);
    expect([reader.next(), reader.int64(), reader.next()]).toEqual([8, count, 0]);
    expect(() => createReader(bytes.subarray(1, -1)).int64()).toThrow('truncated');
  };
  for (const count of edges) check(count);
  holds(fc.property(fc.oneof(int64, fc.maxSafeInteger()), check));
  const writer = createWriter();
  writer.int64Always(1, -3n);
  expect(decodeStep(writer.finish())).toMatchObject({ by: -3 });
});
