// Compares the files in records/ with real builds of the releases. RECORD_RELEASE=0.11.0 first
// writes the record of that release. It also takes a list with commas, or `all`.
import { rmSync } from 'node:fs';
import { afterAll, expect, it } from '@jest/globals';
import { newScratch } from './checkout-facts.js';
import { makeRecord, readRecord, writeRecord } from './release-record.js';
import { builtRelease, releases } from './releases.js';

const written = process.env['RECORD_RELEASE'];
const chosen = written === undefined || written === 'all' ? releases : written.split(',');
const scratch = newScratch();
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

it.each(chosen)('the record of %s is what its build gives', async (release) => {
  const made = await makeRecord(builtRelease(release), scratch);
  if (written !== undefined) writeRecord(release, made);
  const recorded = readRecord(release);
  // Jest would take too long to print the differences between two large parts.
  const { uses, configurations, ...small } = made;
  const isSame = (a: object, b: object): boolean => JSON.stringify(a) === JSON.stringify(b);
  expect({
    ...recorded,
    uses: isSame(recorded.uses, uses),
    configurations: isSame(recorded.configurations, configurations),
  }).toEqual({ ...small, uses: true, configurations: true });
});
