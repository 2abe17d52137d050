// The build must stop rather than rewrite a parser that it does not know.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';

const home = realpathSync(mkdtempSync(join(tmpdir(), 'cashe-parser-')));
cpSync(join(__dirname, '../scripts'), join(home, 'scripts'), { recursive: true });
afterAll(() => rmSync(home, { recursive: true }));

const node = (...args: string[]) =>
  spawnSync(process.execPath, args, { cwd: home, encoding: 'utf8' });

/** Rewrites a module whose only function has these instructions in a block. */
function rewrite(instructions: number[]) {
  const sized = (bytes: number[]): number[] => [bytes.length, ...bytes];
  const body = [0, 0x02, 0x40, ...instructions, 0x0b, 0x0b];
  const binary = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0, 10, ...sized([1, ...sized(body)])];
  const program = `const { withGroupedExits } = require('./scripts/switch-exits.mjs');
    withGroupedExits(Buffer.from([${binary}]), 0);`;
  return node('--eval', program);
}

it('rejects a parser with another hash', () => {
  const folder = join(home, 'node_modules/libpg-query/wasm');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'libpg-query.wasm'), 'another release');
  expect(node('scripts/embed-parser.mjs')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/libpg-query.wasm has the hash \w{64}, not \w{64}/),
  });
});

it('accepts memory.copy', () => {
  expect(rewrite([0xfc, 10, 0, 0]).status).toBe(0);
});

it.each([
  ['f32.const', [0x43, 0, 0, 0, 0], '0x43'],
  ['memory.fill', [0xfc, 11, 0], '0xfc'],
  ['try', [0x06, 0x40, 0x0b], '0x6'],
])('rejects the unknown instruction %s', (_, instructions, opcode) => {
  expect(rewrite(instructions).stderr).toContain(`unknown WebAssembly opcode ${opcode}:`);
});
