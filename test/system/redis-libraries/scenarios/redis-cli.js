import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { acrossFailover, otherUrl, range, url } from './failover.js';

const cli = spawn('redis-cli', ['-u', url], { stdio: ['pipe', 'pipe', 'inherit'] });
const lines = createInterface({ input: cli.stdout })[Symbol.asyncIterator]();

async function type(line) {
  cli.stdin.write(`${line}\n`);
  return (await lines.next()).value;
}

function runOnOtherNode(args, input) {
  return execFileSync('redis-cli', ['-u', otherUrl, ...args], { input, encoding: 'utf8' });
}

// redis-cli reconnects silently, which would change the ID.
const id = await type('CLIENT ID');
const count = await acrossFailover(async (n) => {
  assert.equal(await type('INCR cli:count'), `${n + 1}`);
  assert.equal(await type(`SET cli:text "step ${n}" EX 3600`), 'OK');
  assert.equal(await type('GET cli:text'), `step ${n}`);
});
assert.equal(await type('CLIENT ID'), id);
cli.stdin.end();
assert.deepEqual(await once(cli, 'exit'), [0, null]);

assert.equal(runOnOtherNode(['GET', 'cli:count']), `${count}\n`);
const keys = range(100).map((n) => `cli:piped:${n}`);
const report = runOnOtherNode(['--pipe'], keys.map((key) => `SET ${key} 1\r\n`).join(''));
assert.match(report, /errors: 0, replies: 100\n/);
const scanned = runOnOtherNode(['--scan', '--pattern', 'cli:piped:*']);
assert.deepEqual(scanned.trim().split('\n').sort(), keys.sort());
