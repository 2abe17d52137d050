import { describe, expect, it } from '@jest/globals';
import { CommandError } from '../src/errors.js';
import { addLongDoubles, parseLongDouble } from '../src/long-double.js';

describe('long doubles', () => {
  it.each([
    ['0.1', '0.2', '0.3'],
    ['5.0e3', '2.0e2', '5200'],
    ['1', '-1', '0'],
    ['0', '-1e-18', '0'],
    ['0x1.8p1', '-.5', '2.5'],
    // 2^64 + 1 and 2^64 + 3 are ties between neighbouring values.
    ['18446744073709551616', '1', '18446744073709551616'],
    ['18446744073709551616', '3', '18446744073709551620'],
    ['18446744073709551617.000000000000000000000001', '0', '18446744073709551618'],
  ])('%s + %s is %s', (a, b, sum) => {
    expect(addLongDoubles(a, b)).toBe(sum);
  });

  it.each([
    '',
    '.',
    ' 1',
    '1 ',
    '1e',
    'nan',
    '0x',
    '1e4933',
    '1e-4952',
    '1e99999999999',
    '0x1p-99999999999',
  ])('rejects %j', (text) => {
    expect(parseLongDouble(text)).toBeUndefined();
  });

  it('rejects an infinite sum', () => {
    expect(parseLongDouble('-Inf').isInfinite).toBe(true);
    expect(() => addLongDoubles('inf', '1')).toThrow(CommandError);
    expect(() => addLongDoubles('1e4932', '1e4932')).toThrow(CommandError);
  });
});
