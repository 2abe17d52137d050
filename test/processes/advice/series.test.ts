import { it } from '@jest/globals';
import { makeSeries } from './mistakes.js';

const first = 6 * Number(process.env.TEST_SEED ?? 0);

it.each([first + 1, first + 2, first + 4])('every write survives the mistakes of seed %d', (seed) =>
  makeSeries(seed, 2),
);
