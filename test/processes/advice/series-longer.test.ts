import { it } from '@jest/globals';
import { makeSeries } from './mistakes.js';

const seeds = Array.from({ length: 6 }, (_, n) => 6 * Number(process.env.TEST_SEED ?? 0) + 600 + n);

it.each(seeds)('every write survives the mistakes of seed %d', (seed) => makeSeries(seed, 8));
