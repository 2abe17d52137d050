/** `npm run bench -- follow`: how fast `cashe import --follow` copies bursts of writes. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Subprocess } from '@cashe/server/runtime';
import type { Redis } from 'ioredis';
import { withRedis } from '../clients/redis-client.js';
import { parseCommand, runCommand, say, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { type PortServer, startPortServer } from '../port/port-servers.js';

const usage = `usage: npm run bench -- follow [options]

Imports from one Redis into three nodes. Each case is a burst of writes, and its rate counts from
the end of the burst until Cashe has the last write. Needs redis-server.

  --writes N          per case; default 10000`;

const command = fileURLToPath(new URL('../../../../packages/cli/bin/cashe.mjs', import.meta.url));
const POLL_MS = 10;
const STEP_MS_MAX = 600_000;

/** The arguments of write number `n`, in Lua. `value` has 64 bytes. */
const cases: readonly (readonly [name: string, write: string])[] = [
  ['`SET`, each to another key', "'SET', 'string:' .. n, value"],
  ['`HSET`, each to another small hash', "'HSET', 'hash:' .. n, 'field', value"],
  ['`LPUSH` to 40 lists', "'LPUSH', 'list:' .. n % 40, value"],
  ['`XADD` to 40 streams', "'XADD', 'stream:' .. n % 40, '*', 'field', value"],
  ['`XADD`, each to another stream', "'XADD', 'events:' .. n, '*', 'field', value"],
];

/** The key `last` changes last, so it is copied last. */
async function burst(redis: Redis, write: string, count: number): Promise<string> {
  const script = `local value = string.rep('v', 64)
    for n = 1, ${count} do redis.call(${write}) end
    return redis.call('INCR', 'last')`;
  return String(await redis.eval(script, 0));
}

async function measure(
  source: PortServer,
  cluster: PortServer,
  count: number,
): Promise<string[][]> {
  const directory = mkdtempSync(join(tmpdir(), 'cashe-follow-'));
  const file = join(directory, 'output');
  const output = (): string => readFileSync(file, 'utf8');
  const [from, to] = [await source.endpoint(), await cluster.endpoint()];
  const endpoint = 'leader' in cluster.servers && (await cluster.servers.leader()).clientAddress;
  const importer = new Subprocess(
    process.execPath,
    [
      command,
      'import',
      '--follow',
      '--replace',
      '--verify',
      `redis://${from}`,
      `--endpoint=${endpoint}`,
    ],
    { output: { file }, env: { ...process.env, XDG_STATE_HOME: directory } },
  );
  const secondsUntil = async (isDone: () => Promise<boolean>): Promise<number> => {
    const startMs = performance.now();
    for (; !(await isDone()); await setTimeout(POLL_MS)) {
      if (!importer.isRunning || performance.now() - startMs > STEP_MS_MAX)
        throw new Error(output());
    }
    return (performance.now() - startMs) / 1000;
  };
  const rows: string[][] = [];
  const runCases = async (redis: Redis, cashe: Redis): Promise<void> => {
    const secondsOf = async (write: string): Promise<number> => {
      const last = await burst(redis, write, count);
      return secondsUntil(async () => (await cashe.get('last')) === last);
    };
    await secondsUntil(async () => output().includes('in sync'));
    for (const [name, write] of cases) {
      // The first burst creates the keys, and the second changes them.
      await secondsOf(write);
      rows.push([name, grouped(count / (await secondsOf(write)))]);
    }
    const [keys, startMs] = [await redis.dbsize(), performance.now()];
    if ((await importer.kill('SIGINT')).exitCode !== 0) throw new Error(output());
    rows.push([
      'Keys that `--verify` compares',
      grouped((1000 * keys) / (performance.now() - startMs)),
    ]);
  };
  try {
    await withRedis(from, (redis) => withRedis(to, (cashe) => runCases(redis, cashe)));
    return rows;
  } finally {
    await importer.kill();
    rmSync(directory, { recursive: true });
  }
}

async function run(args: readonly string[]): Promise<number> {
  const { values } = parseCommand({
    args: [...args],
    options: {
      writes: { type: 'string', default: '10000' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    say(usage);
    return 0;
  }
  const count = wholeNumber('writes', values.writes, 40, 1_000_000);
  const options = { dataDir: tmpdir(), baseline: undefined, nodes: 3 };
  say(machineText(describeMachine(options.dataDir)));
  const redis = await startPortServer('Redis', options);
  let cashe: PortServer | undefined;
  try {
    cashe = await startPortServer('Cashe', options);
    say(markdownTable([['Writes', 'Per second'], ...(await measure(redis, cashe, count))]));
  } finally {
    await Promise.all([redis.stop(), cashe?.stop()]);
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('follow', usage, () => run(args));
}
