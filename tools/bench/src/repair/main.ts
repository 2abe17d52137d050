/** `npm run bench -- repair`: restart, replacement and backup of a large node, next to Redis. */
import { tmpdir } from 'node:os';
import { parseCommand, runCommand, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { redisVersion } from '../compare/rival-server.js';
import { measureCashe } from './cashe.js';
import { measureRedis } from './redis.js';
import { type Measure, type Phase, phases } from './subject.js';

const usage = `usage: npm run bench -- repair [options]

Loads three nodes. While one client writes, it restarts a follower after a crash, replaces it with
an empty node, takes a backup and scans. It then measures the redis-server on the PATH, which
restarts from an RDB file, makes its backup with SAVE and has no ordered scan. The defaults need
14 GiB of memory.

  --keys N            default 20000000
  --value-bytes N     default 100
  --data-dir DIR      disk to measure; default the system's temporary directory`;

const header = ['Phase', 'Cashe, s', 'Redis, s', 'Ratio', 'Longest wait of a small write, ms'];
const say = (text: string): void => void process.stdout.write(`${text}\n`);

function measuring(system: string, seconds: Map<Phase, number>): Measure {
  return async (phase, work) => {
    const startMs = performance.now();
    await work();
    const elapsed = (performance.now() - startMs) / 1000;
    seconds.set(phase, elapsed);
    process.stderr.write(`${system}, ${phase}: ${elapsed.toFixed(1)} s\n`);
  };
}

async function run(args: readonly string[]): Promise<number> {
  const { values } = parseCommand({
    args: [...args],
    options: {
      keys: { type: 'string', default: '20000000' },
      'value-bytes': { type: 'string', default: '100' },
      'data-dir': { type: 'string', default: tmpdir() },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    say(usage);
    return 0;
  }
  const keys = wholeNumber('keys', values.keys, 1, 1e9);
  const data = { keys, valueBytes: wholeNumber('value-bytes', values['value-bytes'], 1, 100_000) };
  const dataDir = values['data-dir'];
  const version = redisVersion();
  if (version === undefined) throw new Error('redis-server is not on the PATH');
  say(`${machineText(describeMachine(dataDir))}\nRedis ${version}`);
  say(`${grouped(keys)} keys with values of ${data.valueBytes} bytes`);
  const [cashe, redis] = [new Map<Phase, number>(), new Map<Phase, number>()];
  const waitsMs = await measureCashe(data, dataDir, measuring('Cashe', cashe));
  await measureRedis(data, dataDir, measuring('Redis', redis));
  const rows = phases.map((phase) => {
    const [own = 0, other, waitMs] = [cashe, redis, waitsMs].map((one) => one.get(phase));
    const wait = waitMs === undefined ? '' : grouped(waitMs);
    const compared = other === undefined ? ['', ''] : [other.toFixed(1), (own / other).toFixed(2)];
    return [phase, own.toFixed(1), ...compared, wait];
  });
  say(`\n${markdownTable([header, ...rows])}`);
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('repair', usage, () => run(args));
}
