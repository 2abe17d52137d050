// `cashe top` on a pseudo-terminal. Needs `script` from util-linux.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import {
  type RedisNodes,
  startRedisNodes,
} from '../../packages/server/test/support/redis-nodes.js';
import { until } from '../../packages/server/test/support/until.js';
import { casheCommand } from './support/example-cluster.js';

const key = '\x1b]0;title\x07';
let cluster: RedisNodes;

beforeAll(async () => {
  cluster = await startRedisNodes(1);
  await cluster.connect().call('SET', key, '1');
});

afterAll(() => cluster.stop());

it.each(['q', 'Ctrl-C', 'SIGTERM'])('restores the terminal after %s', async (ending) => {
  const top = `"$NODE" "$CASHE" top --endpoint=${cluster.nodes[0]?.clientAddress}`;
  const line = `sh -c 'echo pid $$; exec ${top}'; echo exit $?; stty -a`;
  const env = { ...process.env, SHELL: '/bin/sh', NODE: process.execPath, CASHE: casheCommand };
  const terminal = spawn('script', ['--quiet', '--command', line, '/dev/null'], { env });
  let output = '';
  terminal.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
  });
  const closed = once(terminal, 'close');
  const redis = cluster.connect();
  await until(() => output.includes('cashe top'), 'the first frame');
  await redis.call('GET', key);
  await until(() => output.includes('\\u001b]0;title\\u0007'), 'the escaped key');
  terminal.stdin.write('p');
  await until(() => /\[q\]uit\r*\n\S*MEMORY/.test(output), 'the view of prefixes');
  if (ending === 'SIGTERM') process.kill(Number(/pid (\d+)/.exec(output)?.[1]), ending);
  else terminal.stdin.write(ending === 'q' ? 'q' : '\x03');
  await closed;
  expect(output).not.toContain('\x07');
  const [, afterwards] = output.split('\x1b[?25h\x1b[?1049l');
  expect(afterwards).toMatch(/^exit 0\r\n.* icanon .* echo /s);
});
