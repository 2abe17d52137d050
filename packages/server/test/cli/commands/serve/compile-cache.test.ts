import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { useCompileCache } from '../../../../src/cli/commands/serve/compile-cache.js';

let parent = '';
const own = (): string => join(parent, `cashe-compiled-${process.geteuid()}`);
beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'cashe-test-'));
});
afterEach(() => rmSync(parent, { recursive: true }));

function enabled(env = {}): string[] {
  const directories: string[] = [];
  useCompileCache(env, parent, { enableCompileCache: (path) => directories.push(path) });
  return directories;
}

it('caches compiled code in the same directory at each start, unless that is disabled', () => {
  const starts = [enabled(), enabled(), enabled({ NODE_DISABLE_COMPILE_CACHE: '1' })];
  expect(starts).toEqual([[own()], [own()], []]);
});

it.each([
  ['cannot be created', () => writeFileSync(own(), '')],
  ['is a link', () => symlinkSync(parent, own())],
  ['is open to other users', () => chmodSync(mkdirSync(own(), { recursive: true }), 0o777)],
])('starts without a compile cache if its directory %s', (_, prepare) => {
  prepare();
  expect(enabled()).toEqual([]);
});
