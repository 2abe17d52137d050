import { expect, it } from '@jest/globals';
import { durationMs } from '../../src/config/duration.js';
import { optionKeys, optionSpecs } from '../../src/config/index.js';

it.each([
  ['250', 250],
  ['250ms', 250],
  ['1.1s', 1_100],
  ['5m', 300_000],
  ['0.5d', 43_200_000],
])('reads %s as %d ms', (text, ms) => {
  expect(durationMs(text)).toBe(ms);
});

it.each(['', 's', '1.5', '0.1ms', '-1s', '1 s', '1M', '1h30m', '1e3'])('rejects %j', (text) => {
  expect(durationMs(text)).toBeNaN();
});

it.each(optionKeys.filter((key) => /_ms(_|$)/.test(key)))('%s takes a unit', (key) => {
  const { schema } = optionSpecs[key];
  const seconds = [1, 60].find((count) => schema.safeParse(count * 1_000).success);
  expect(schema.parse(`${seconds}s`)).toBe(Number(seconds) * 1_000);
  expect(schema.safeParse('999999999d').error?.issues[0]?.message).toContain('a duration such as');
});
