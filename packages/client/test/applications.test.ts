// The built SDK inside applications: through outages, under fake timers, and bundled by esbuild.
// Each case is a process that must finish its checks and then exit by itself. Build first.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RestNodes } from '../../server/test/frontends/rest/support/rest-nodes.js';

const run = promisify(execFile);
const nodes = new RestNodes();
let directory = '';
let endpoint = '';

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-applications-'));
  endpoint = (await nodes.one()).clientAddress;
});
afterAll(async () => {
  await nodes.stopAll();
  rmSync(directory, { recursive: true, force: true });
});

async function outputOf(file, ...args) {
  const { stdout } = await run(process.execPath, [file, ...args], { timeout: 300_000 });
  return stdout;
}

it('recovers from long and repeated outages, and exits after close()', async () => {
  const addresses = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const program = join(__dirname, 'programs/outages.mjs');
  expect(await outputOf(program, join(directory, 'data'), ...addresses)).toBe('closed');
});

it('reads without the time and randomness that Next.js forbids in a prerender', async () => {
  const [unused] = await freePorts(1);
  const program = join(__dirname, 'programs/prerender.mjs');
  expect(JSON.parse(await outputOf(program, endpoint, `127.0.0.1:${unused}`))).toEqual([]);
});

describe.each(['node:test', 'sinon'])('under the fake timers of %s', (library) => {
  it.each(['before', 'after'])('works when they are installed %s the import', async (when) => {
    const program = join(__dirname, 'programs/fake-timers.mjs');
    expect(await outputOf(program, endpoint, library, when)).toBe('closed');
  });
});

describe.each(['cjs', 'esm'])('bundled by esbuild as %s', (format) => {
  /** Bundles a program into a directory without node_modules, and runs it there. */
  async function bundled(name, ...flags) {
    const outfile = join(directory, `${name}.${format === 'esm' ? 'mjs' : 'cjs'}`);
    const { stderr } = await run(join(__dirname, '../../../node_modules/.bin/esbuild'), [
      join(__dirname, `programs/${name}.mjs`),
      '--bundle',
      '--platform=node',
      `--format=${format}`,
      `--outfile=${outfile}`,
      '--log-level=warning',
      ...flags,
      // Prefers ES modules: the CommonJS build of OpenTelemetry cannot run in an ESM bundle.
      ...(format === 'esm' ? ['--main-fields=module,main'] : []),
    ]);
    expect(stderr).toBe('');
    return JSON.parse(await outputOf(outfile, endpoint));
  }

  it('works without OpenTelemetry', async () => {
    expect(await bundled('plain')).toEqual({ value: 'välue', nodes: 1 });
  });

  it('runs the generated client', async () => {
    expect(await bundled('generated')).toEqual({ count: 1 });
  });

  if (format === 'cjs') {
    it('loads the in-memory cluster', async () => {
      // Only scripts need `import.meta`, to find the Lua interpreter.
      const flag = '--log-override:empty-import-meta=silent';
      expect(await bundled('testing', flag)).toBe('function');
    });
  }

  it('creates client spans as children of the active span', async () => {
    const names = ['set', 'get', 'kv.get', 'hashes.length', 'kv.has'];
    expect(await bundled('traced')).toEqual(
      names.map((name) => ({ name: `cashe.${name}`, isClient: true, isChild: true })),
    );
  });
});
