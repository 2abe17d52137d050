import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

// Of the supported versions, only Node.js 24 needs the rewritten switch to pass this.
it('is optimized by V8 in less than 150 MB', async () => {
  const program = `
    const { parseStatements } = require(process.argv[1]);
    const before = process.resourceUsage().maxRSS;
    parseStatements('SELECT name FROM products WHERE id = 1');
    (process.resourceUsage().maxRSS - before) / 1024`;
  // With this flag, V8 optimizes each function at its first call, and not later in the background.
  const args = [
    '--no-liftoff',
    '--print',
    program,
    join(__dirname, '../../dist/analysis/syntax.js'),
  ];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(Number.parseFloat(stdout)).toBeLessThan(150);
}, 300_000);
