// Goal: no bound that callers share is one caller's alone (R35): while somebody greedy holds all it
// can get, every call of somebody honest succeeds.
// Method: the table of shared bounds, each made small and filled through the surface it belongs to.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type SharedLimit, sharedLimits } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import * as group from './support/group-walks.js';
import * as port from './support/port-walks.js';

// Hundreds of connections and calls, on a machine that may be busy.

/** The compiler asks for a row for each bound. */
const walks: Record<SharedLimit, () => Promise<void>> = { ...port, ...group };

describe('a greedy caller does not take from others', () => {
  it.each(Object.entries(sharedLimits))('%s: %s', async (name) => {
    await walks[name as SharedLimit]();
  });
});

it('the documentation lists what callers share', () => {
  const text = readFileSync(join(__dirname, '../../../../docs/limits-and-errors.md'), 'utf8');
  // Each row of the table names its limits in an HTML comment.
  const listed = [...text.matchAll(/<!-- ([\w ]+) -->/g)].flatMap(([, names]) => names.split(' '));
  expect(listed).toEqual(Object.keys(sharedLimits));
});
