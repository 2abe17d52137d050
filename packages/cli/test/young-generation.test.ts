/** A child keeps what it makes for a while, turn after turn, which makes V8 want more room. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from '@jest/globals';
import { YOUNG_BYTES_MAX } from '../src/young-generation.js';

const BUILT = pathToFileURL(join(__dirname, '../dist/young-generation.js')).href;
const CHILD = `
  const { boundYoungGeneration } = await import('${BUILT}');
  boundYoungGeneration(process.versions.node);
  const { getHeapSpaceStatistics } = await import('node:v8');
  const young = () => getHeapSpaceStatistics().find((one) => one.space_name === 'new_space');
  const kept = [];
  let most = 0;
  for (let turn = 0; turn < 1000; turn++) {
    kept[turn % 100] = Array.from({ length: 3000 }, (_, at) => ({ at }));
    await new Promise(setImmediate);
    most = Math.max(most, young().space_size);
  }
  console.log(most);`;

it('lets the room for new objects grow to its bound, and no further', () => {
  const code = ['--input-type=module', '--eval', CHILD];
  const bytes = Number(execFileSync(process.execPath, code, { encoding: 'utf8' }));
  expect(bytes).toBeGreaterThan(YOUNG_BYTES_MAX / 8);
  expect(bytes).toBeLessThan(1.5 * YOUNG_BYTES_MAX);
});
