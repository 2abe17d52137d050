/**
 * `npm run chaos -- soak`: checks that a cluster keeps serving an application.
 *
 * One application uses the SDK, ioredis with Sentinel, and gRPC stubs with idempotency keys. It has
 * a cache with values from 50 bytes to 3 MB, sessions, rate limits, locks, job queues, and
 * transactions across shards. The test first measures the cluster's capacity with 256 concurrent
 * requests, on three and on five nodes. The application then runs at a third of the lower result.
 * During a spike, it runs at three times the capacity of three nodes.
 *
 * A call fails at its client's deadline, which is 20 s for gRPC, or if it takes more than 25 s. The
 * time of a failure is the time at which the call ends. ioredis has no deadline, so its slow
 * successes do not count towards the recovery time. The report shows them in the column Backlog:
 * the time from the end of a fault until the last ioredis call that took 2 s or more.
 *
 * The three nodes have 4 GiB each, a full cache of 128 MiB, mutual TLS, an access policy, three
 * shards, pipelines ordered per key and a key group for BullMQ. TLS connections last a minute
 * instead of an hour, so that some are renewed during every event. All other settings have their
 * defaults.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  describeMachine,
  librariesDir,
  listOf,
  machineText,
  parseCommand,
  runCommand,
  say,
  UsageError,
  wholeNumber,
} from '@cashe/bench';
import { repeatedEvents, upgrade } from './events.js';
import { type SoakOptions, SoakRun } from './soak-run.js';

const eventNames = [upgrade, ...repeatedEvents].map(({ name }) => name);
const ciRate = '60';
/** The shell convention: 128 + SIGINT. */
const interruptedCode = 130;
const compatibility = new URL('../../../../test/compatibility/', import.meta.url);

const usage = `usage: npm run chaos -- soak [options]

Runs an application at a fixed rate on three full nodes with mutual TLS. Planned events may fail no
call, and ten seconds after a fault no call may fail. No read may be stale, keys in use must stay,
all counts must be exact at the end, and the nodes' resources must level off.
Needs Linux, openssl, cc and the git history.

  --minutes N      repeat the events for this long; each runs at least once (default 60)
  --rate N         calls per second (default: a third of the measured capacity)
  --events LIST    some of ${eventNames.slice(0, 7).join(', ')},
                   ${eventNames.slice(7).join(', ')}
  --ci             one round of short events at a low rate; recovery may take two minutes
  --one-shard      the default setup: one shard and the default pipeline order; has no resize
                   and no regroup
  --cluster-port   send ioredis's single commands to the Redis Cluster port; has no upgrade
  --previous       test the server and SDK of the previous release
  --libraries DIR  an npm project with bullmq and ioredis (default test/system/redis-libraries)
  --dir DIR        where to write data and logs (default data/chaos)`;

/** Builds the previous release from the git history, and returns its directory. */
function previousRelease(): string {
  const script = fileURLToPath(new URL('build-release.mjs', compatibility));
  return execFileSync(process.execPath, [script], { encoding: 'utf8' }).trim();
}

function optionsOf(args: readonly string[]): SoakOptions | undefined {
  const { values } = parseCommand({
    args: [...args],
    options: {
      minutes: { type: 'string' },
      rate: { type: 'string' },
      events: { type: 'string', default: eventNames.join() },
      ci: { type: 'boolean', default: false },
      'one-shard': { type: 'boolean', default: false },
      'cluster-port': { type: 'boolean', default: false },
      previous: { type: 'boolean', default: false },
      libraries: { type: 'string', default: librariesDir },
      dir: { type: 'string', default: 'data/chaos' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  const { ci: isCi, 'cluster-port': hasClusterPort, previous, libraries } = values;
  const names = listOf('events', values.events, eventNames);
  const isSharded = !values['one-shard'];
  const events = repeatedEvents.filter(
    ({ name, needsShards }) => names.includes(name) && (isSharded || !needsShards),
  );
  if (events.length === 0)
    throw new UsageError('--events needs an event of this setup besides upgrade');
  if (!existsSync(join(libraries, 'node_modules/bullmq'))) {
    throw new UsageError(`BullMQ is missing; run npm ci --prefix ${libraries}`);
  }
  const rate = values.rate ?? (isCi ? ciRate : undefined);
  const upgrades = !previous && !hasClusterPort && names.includes(upgrade.name);
  return {
    dir: resolve(values.dir, `${new Date().toISOString().replace(/[:.]/g, '-')}-soak`),
    minutes: wholeNumber('minutes', values.minutes ?? (isCi ? '0' : '60'), 0, 1_440),
    rate: rate === undefined ? undefined : wholeNumber('rate', rate, 10, 100_000),
    checkout: previous ? previousRelease() : undefined,
    hasClusterPort,
    isSharded,
    previous: upgrades ? previousRelease() : undefined,
    libraries: resolve(libraries),
    events,
    isCi,
  };
}

async function run(args: readonly string[]): Promise<number> {
  const options = optionsOf(args);
  if (options === undefined) {
    say(usage);
    return 0;
  }
  // The 'exit' handlers kill the nodes.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => process.exit(interruptedCode));
  }
  mkdirSync(options.dir, { recursive: true });
  say(machineText(describeMachine(options.dir)));
  say(`logs: ${options.dir}`);
  const violations = await new SoakRun(options).run();
  for (const violation of violations) say(`VIOLATION ${violation}`);
  say(violations.length === 0 ? 'passed' : 'failed');
  return violations.length === 0 ? 0 : 1;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('soak', usage, () => run(args));
}
