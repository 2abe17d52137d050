import { expect, it } from '@jest/globals';
import fc from 'fast-check';

it('generates the inputs of TEST_SEED unless a test names a seed', () => {
  const seed = Number(process.env.TEST_SEED);
  const inputs = fc.sample(fc.integer());
  expect(inputs).toEqual(fc.sample(fc.integer(), { seed }));
  expect(inputs).not.toEqual(fc.sample(fc.integer(), { seed: seed + 1 }));
});

it('generates the same binary strings as the library', () => {
  const inputs = ({ property, string }) =>
    fc.sample(
      property(string({ unit: 'binary' }), () => true),
      1000,
    );
  expect(inputs(fc)).toEqual(inputs(require('unseeded-fast-check')));
});
