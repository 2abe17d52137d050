// No public name may disappear unnoticed. Runs on dist: build first.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

it('has every name in the record, and reports recorded names that are missing', () => {
  // One run covers both cases, because collecting the public names takes seconds. The edited record
  // has three names that never existed, which must be reported. It also lacks one real name, which
  // must not be reported, since additions are allowed.
  const record = readFileSync(join(__dirname, 'public-surface.txt'), 'utf8')
    .replace('values @cashe/server: startCluster ', 'values @cashe/server: neverExported ')
    .replace('flags cashe get: ', 'flags cashe get: --never-a-flag ')
    .concat('route /never-served: GET\n');
  const directory = mkdtempSync(join(tmpdir(), 'cashe-record-'));
  try {
    const copy = join(directory, 'record.txt');
    writeFileSync(copy, record);
    const script = join(__dirname, 'check-surface.mjs');
    const run = spawnSync(process.execPath, [script, copy], { encoding: 'utf8' });
    // TypeScript's API stops the compiler by closing its input and sending SIGTERM. The compiler
    // prints this line if the signal arrives first.
    expect(run.stderr.replaceAll('context canceled\n', '')).toBe('');
    expect(run.stdout.trim().split('\n')).toEqual([
      'removed flags cashe get: --never-a-flag',
      'removed values @cashe/server: neverExported',
      'removed route /never-served: GET',
    ]);
    expect(run.status).toBe(1);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
