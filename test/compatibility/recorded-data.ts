/** The fixtures that hold what a release wrote, and what it read from that. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { pack, unpack } from './fixtures.js';
import { type Recording, record } from './recorded-scenarios.js';

/** The data directories of each release. */
export const releases = {
  'release-691a5c2f': ['sharded', 'evicting'],
  'release-a15bd812': ['sharded', 'evicting', 'prepared', 'decided'],
  'release-71560b3b': ['budgets', 'keyed', 'moving'],
  'release-a877ebb6': ['soft-budgets', 'redis-slots'],
  'release-47250560': ['mixed'],
  'release-7a3d67d5': ['loaded'],
  'release-3562da40': ['dependent'],
  'release-ffb43ce5': ['dependent'],
  'release-184dbaee': ['dependent'],
  'release-ed3e0f67': ['dependent'],
  'release-d5d79309': ['dependent', 'unique'],
  'release-b28e5df4': ['dependent', 'declared'],
};

/** The data directories that have idempotency records. */
export const KEYED = ['keyed', 'moving', 'redis-slots', 'mixed', 'loaded', 'dependent'];

export async function cashe(...args: string[]): Promise<string> {
  const { code, text } = await command(args);
  if (code !== 0) throw new Error(`cashe ${args[0]} exited with ${code}: ${text}`);
  return text;
}

/** Unpacks the release's fixture for the tests of the enclosing block. */
export function useFixture(release: string, names: string[]) {
  let directory = '';
  const pathOf = (name: string): string => join(directory, name);
  const recordingOf = async (name: string): Promise<Recording> =>
    JSON.parse(await readFile(pathOf(`${name}.json`), 'utf8'));

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'cashe-release-'));
    if (process.env['RECORD_FIXTURE'] === release) {
      const home = `${directory}-recorded`;
      for (const name of names) await record(home, name);
      await pack(home, release);
      await rm(home, { recursive: true });
    }
    await unpack(release, pathOf('.'));
  }, 900_000);
  afterAll(() => rm(pathOf('.'), { recursive: true, force: true }));

  const keyed = names.filter((one) => KEYED.includes(one));
  return { keyed, pathOf, recordingOf };
}
