import { spawnSync } from 'node:child_process';
import { expect, it } from '@jest/globals';
import { runtimeForNode } from '../src/runtime.js';

const machine = { nodeVersion: '24.1.0', cores: 3, memoryBytes: 2 ** 32 };

it('leaves a core for the event loop, and adds no flag twice', () => {
  const runtime = runtimeForNode([], {}, machine);
  expect(runtime.execArgv).toContain('--v8-pool-size=2');
  expect(runtime.env['GLIBC_TUNABLES']).toContain('hugetlb');
  expect(runtimeForNode(runtime.execArgv, runtime.env, machine)).toEqual(runtime);
});

it('never overrides an option that the operator has set', () => {
  const env = { NODE_OPTIONS: '--max_semi_space_size=32', GLIBC_TUNABLES: '' };
  const specified = ['--flush-bytecode', '--max-old-space-size=100'];
  const runtime = runtimeForNode(specified, env, machine);
  expect(runtime.execArgv.filter((option) => /space|flush/.test(option))).toEqual(specified);
  expect(runtime.env).toEqual(env);
});

it('spends no memory on speed in a small container', () => {
  const { env, execArgv } = runtimeForNode([], {}, { ...machine, memoryBytes: 2 ** 29 });
  expect(env['GLIBC_TUNABLES']).toMatch(/^(?!.*hugetlb).*mmap_threshold/);
  expect(execArgv.join()).not.toContain('old-space');
});

it('leaves older releases of Node.js as they are', () => {
  const runtime = runtimeForNode([], {}, { ...machine, nodeVersion: '22.15.0' });
  expect(runtime).toEqual({ execArgv: [], env: {} });
});

it('gives undocumented flags to Node.js 26, but not to an unknown release', () => {
  const flagsOf = (nodeVersion) => runtimeForNode([], {}, { ...machine, nodeVersion }).execArgv;
  expect(flagsOf('26.0.0')).toContain('--no-flush-bytecode');
  expect(flagsOf('99.0.0')).toEqual(['--v8-pool-size=2', '--max-semi-space-size=4']);
});

it('chooses flags that the running Node.js accepts', () => {
  const { execArgv } = runtimeForNode([], {}, { ...machine, nodeVersion: process.versions.node });
  const started = spawnSync(process.execPath, [...execArgv, '--eval=0'], { encoding: 'utf8' });
  expect(started).toMatchObject({ status: 0, stderr: '' });
});

it.each(['22.15.0', '24.1.0', '26.0.0'])('sizes the heap of a large node on %s', (nodeVersion) => {
  const large = { ...machine, nodeVersion, memoryBytes: 140 * 2 ** 30 };
  const runtime = runtimeForNode([], {}, large);
  expect(runtime.execArgv).toContain('--max-old-space-size=71680');
  expect(runtimeForNode(runtime.execArgv, runtime.env, large)).toEqual(runtime);
  const chosen = runtimeForNode([], { NODE_OPTIONS: '--max_old_space_size=9000' }, large);
  expect(chosen.execArgv.join()).not.toContain('max-old-space');
});
