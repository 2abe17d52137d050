// Fair-share quotas: no single caller can exhaust a shared limit. For each limit, a greedy caller
// takes all that it can through the relevant frontend, and an honest caller must still succeed.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type SharedLimit, sharedLimits } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import * as commands from './support/command-quota-scenarios.js';
import * as group from './support/group-quota-scenarios.js';
import * as leases from './support/lease-quota-scenarios.js';
import * as port from './support/port-quota-scenarios.js';

/** The type makes a missing scenario for any shared limit a compile error. */
const walks: Record<SharedLimit, () => Promise<void>> = {
  ...port,
  ...group,
  ...commands,
  ...leases,
};

describe('a greedy caller cannot starve others', () => {
  it.each(Object.entries(sharedLimits))('%s: %s', async (name) => {
    await walks[name as SharedLimit]();
  });
});

it('the documentation lists every shared limit', () => {
  const text = readFileSync(
    join(__dirname, '../../../../docs/reference/limits-and-errors.md'),
    'utf8',
  );
  // Each row of the table names its limits in an HTML comment.
  const listed = [...text.matchAll(/<!-- ([\w ]+) -->/g)].flatMap(([, names]) => names.split(' '));
  expect(listed).toEqual(Object.keys(sharedLimits));
});
