import { describe, expect, it } from '@jest/globals';
import { parseMixedOptions } from '../src/mixed/options.js';

describe('npm run bench -- mixed', () => {
  it('parses sizes, rate and durations, and rejects invalid values', () => {
    const given = ['--value-bytes=1024,2048', '--kib-per-second=100', '--callers=1'];
    expect(parseMixedOptions([...given, '--seconds=2', '--rounds=5'])).toEqual({
      valueBytes: [1024, 2048],
      kibPerSecond: 100,
      callers: 1,
      seconds: 2,
      rounds: 5,
    });
    expect(parseMixedOptions(['--help'])).toBeUndefined();
    expect(() => parseMixedOptions(['--value-bytes=0'])).toThrow('whole number from 1');
  });
});
