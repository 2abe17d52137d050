// Runs the `ts`, `js` and `console` blocks of the user pages, in order, against one three-node
// cluster, and checks the types of the `ts` blocks. Each block is a module of its own. A block
// after a comment `<!-- not run: REASON -->` is left out, as are `sh` blocks, which start servers
// or install software. The REST and gRPC pages need other programs, so test/system runs theirs.
import { expect, it } from '@jest/globals';
import {
  examplesOf,
  expectRuns,
  needsOnlyCluster,
  runScript,
  typeErrors,
  useCluster,
} from './examples.js';
import { root } from './markdown.js';

const blocks = examplesOf(root);
useCluster();

it.each([
  ['shows a wrong value in a comment', '1 + 1; // => 3', 'AssertionError'],
  ['prints a wrong value', 'console.log(1 + 1); // => 3', 'AssertionError'],
  ['throws after its last line', 'setTimeout(() => null.late, 50);', 'TypeError'],
  ['waits for nothing', 'await new Promise(() => {});', 'ended early'],
])('fails a block that %s', async (_, code, reason) => {
  expect(await runScript(code)).toContain(reason);
});

it('compiles the TypeScript blocks, but none with a wrong type', async () => {
  const code = "await cashe.namespace<number>('counts').set('a', 'one');";
  const typed = blocks.filter(({ language }) => language === 'ts');
  const errors = await typeErrors([{ path: 'wrong', line: 1, code }, ...typed]);
  expect(errors).toMatch(/'string' is not assign/);
  expect(errors.match(/^\S.*/gm)).toEqual([expect.stringMatching(/^wrong-1/)]);
});

it.each(blocks.filter(needsOnlyCluster))('runs the $language block at $path:$line', expectRuns);
