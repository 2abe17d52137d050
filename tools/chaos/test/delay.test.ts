import { describe, expect, it } from '@jest/globals';
import { parseDelayOptions } from '../src/delay/options.js';

describe('npm run chaos -- delay', () => {
  it('parses delay, callers and durations, and rejects invalid values', () => {
    const given = ['--delay-ms=25', '--callers=1,50', '--value-bytes=100', '--seconds=2'];
    expect(parseDelayOptions([...given, '--rounds=5'])).toEqual({
      delayMs: 25,
      callers: [1, 50],
      valueBytes: 100,
      seconds: 2,
      rounds: 5,
    });
    expect(parseDelayOptions(['--help'])).toBeUndefined();
    expect(() => parseDelayOptions(['--delay-ms=0'])).toThrow('whole number from 1');
  });
});
