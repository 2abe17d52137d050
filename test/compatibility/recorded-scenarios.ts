/** Records the data directories of a release's fixture, and what the release reads from them. */
import { execFileSync } from 'node:child_process';
import { cp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import type { Cashe } from '@cashe/client';
import type { Scheduler } from '@cashe/host';
import type { Entry } from '@cashe/raft';
import { decodeEntry } from '@cashe/store';
import { inspectStorage } from '@cashe/wal';
import { casheCommand } from '../processes/support/server-process.js';
import { type Contents, contentsOf } from './contents.js';
import { withNode } from './fixtures.js';
import { migrated, range } from './grouped-keys.js';
import { keyedCalls, uniqueCalls, writeTagged } from './recorded-calls.js';
import {
  churn,
  overfill,
  writeDependent,
  writeEverything,
  writeGrouped,
  writeLarge,
  writeLoaded,
  writeMixed,
} from './recorded-writes.js';

export interface Recording {
  /** The applied index and the digest of each group. */
  readonly states: string[];
  readonly contents: Contents;
  readonly backup: Contents;
  /** What the scenario returned: the responses of `keyedCalls` or `uniqueCalls`, by prefix. */
  readonly responses?: Record<string, string[]>;
}

/** A group's last step of two-phase commit, and its last control op. */
type LastSteps = Partial<Pick<ReturnType<typeof decodeEntry>['header'], 'span' | 'control'>> & {
  /** Whether any entry has set a soft budget. */
  hasSoftBudget?: boolean;
};

interface Scenario {
  readonly hasRedisPort?: boolean;
  /** Flags that an earlier start of the node lacked. */
  readonly addedFlags?: readonly string[];
  /** Calls `backUp` at most once. Later writes are only in the log. The node is then killed. */
  write(
    client: Cashe,
    run: (...args: string[]) => string,
    backUp: () => Promise<void>,
    endpoint: string,
    redis?: string,
  ): Promise<unknown>;
  /** The scenario is repeated until the last steps, by group, pass this. */
  isWanted?(steps: LastSteps[]): boolean;
}

const ATTEMPTS_MAX = 100;
const MOVED_KEYS = 900;

/** Keys in several shards. Every transaction increments all of them. */
export const COUNTERS: readonly string[] = range(8).map((at) => `counter:${at}`);

/** Runs a process, so that `TEST_CASHE_COMMAND` can name the release that records. */
export const runCashe = (...args: string[]): string =>
  execFileSync(process.execPath, [casheCommand, ...args], { encoding: 'utf8', stdio: 'pipe' });

/** Parses the output of `cashe verify`. */
export function statesIn(output: string): string[] {
  const rows = output.matchAll(/^ *(\d+) [ \d]+ (\d+) +([0-9a-f]{16})$/gm);
  return [...rows].map(([, group, index, digest]) => `group ${group} at ${index}: ${digest}`);
}

const countAcrossShards = ({ commands }: Cashe): Promise<unknown> =>
  commands.transaction(COUNTERS.map((key) => ['INCR', key]));

/** Stops at a random moment of a series of transactions, with a shard that has prepared one. */
const interrupted = (isDecided: boolean): Scenario => ({
  async write(client) {
    await client.admin.splitGroup({ group: 0, into: 2 });
    await migrated(client);
    let committed = 0;
    const endless = async (): Promise<never> => {
      for (; ; committed++) await countAcrossShards(client);
    };
    endless().catch(() => {});
    await waitUntil('some transactions', 60_000, async () => committed >= 5 || undefined);
  },
  isWanted: ([meta, ...shards]) =>
    shards.some(
      ({ span }) => span?.kind === 'prepare' && (span.number === meta.span?.number) === isDecided,
    ),
});

function splitWithLastingRecords(run: (...args: string[]) => string): void {
  // Otherwise the idempotency records would have expired when the fixture is opened.
  run('config', 'set', 'cache.ttl_after_restart', 'reset');
  run('split', '0', '--into=3');
}

const scenarios: Record<string, Scenario> = {
  sharded: {
    async write(client, run, backUp) {
      run('config', 'set', 'cluster.key_groups', 'todo doing');
      await client.commands.rpush('todo', 'job');
      await writeEverything(client, 'unsplit');
      await Promise.all(Array.from({ length: 100 }, () => writeGrouped(client, '1')));
      await writeLarge(client, 'early');
      await waitUntil(
        'the learned group',
        60_000,
        async () => run('split', '0', '--into=4', '--dry-run').match(/cart:\*/) ?? undefined,
      );
      run('split', '0', '--into=4');
      await writeEverything(client, 'late');
      await writeGrouped(client, '2');
      await migrated(client);
      await countAcrossShards(client);
      run('merge', '4', '--into=3');
      await migrated(client);
      await backUp();
      await writeEverything(client, 'tail');
      await writeGrouped(client, '3');
      await countAcrossShards(client);
      await writeLarge(client, 'tail');
    },
  },
  evicting: {
    async write(client, run, backUp) {
      run('config', 'set', 'cache.eviction', 'lru');
      run('config', 'set', 'cache.max_bytes', '512KiB');
      await churn(client, 0, 500);
      await backUp();
      await churn(client, 500, 700);
      run('config', 'set', 'cache.eviction', 'volatile-lru');
      await churn(client, 1200, 20);
    },
  },
  budgets: {
    async write(client, run, backUp) {
      run('config', 'set', 'cache.eviction', 'lru');
      run('config', 'set', 'cache.max_bytes', '1MiB');
      await churn(client, 0, 300);
      run('split', '0', '--into=2');
      await migrated(client);
      await backUp();
      for (const at of range(60)) await client.set(`{skewed}:${at}`, 'x'.repeat(10_000));
      await churn(client, 300, 700);
      run('config', 'set', 'cache.eviction', 'volatile-lru');
      await churn(client, 1000, 20);
    },
  },
  'soft-budgets': {
    async write(client, run, backUp, endpoint) {
      await scenarios['budgets'].write(client, run, backUp, endpoint);
      run('config', 'set', 'cache.eviction', 'lru');
      run('split', '1', '--into=2');
      await migrated(client);
      await churn(client, 1100, 300);
    },
    isWanted: (steps) => steps.some(({ hasSoftBudget }) => hasSoftBudget),
  },
  'redis-slots': {
    async write(client, run, backUp, endpoint) {
      await writeEverything(client, 'murmur');
      run('config', 'set', 'cluster.slot_hash', 'redis');
      return scenarios['keyed'].write(client, run, backUp, endpoint);
    },
  },
  mixed: {
    hasRedisPort: true,
    async write(client, run, backUp, endpoint, redis) {
      await writeMixed(client, redis, 'unsplit');
      const responses = await scenarios['keyed'].write(client, run, backUp, endpoint);
      await writeMixed(client, redis, 'tail');
      return responses;
    },
  },
  loaded: {
    async write(client, run, backUp, endpoint) {
      await writeLoaded(client, 'unsplit');
      const responses = await scenarios['keyed'].write(client, run, backUp, endpoint);
      await writeLoaded(client, 'tail');
      return responses;
    },
  },
  dependent: {
    async write(client, run, backUp, endpoint) {
      await writeDependent(client, 'unsplit');
      const responses = await scenarios['keyed'].write(client, run, backUp, endpoint);
      await writeDependent(client, 'tail');
      return responses;
    },
  },
  keyed: {
    async write(client, run, backUp, endpoint) {
      splitWithLastingRecords(run);
      await migrated(client);
      await writeTagged(client, 'early');
      const early = await keyedCalls(endpoint, 'early');
      await backUp();
      await writeTagged(client, 'tail');
      return { early, tail: await keyedCalls(endpoint, 'tail') };
    },
  },
  unique: {
    async write(client, run, backUp, endpoint) {
      const callsOf = (name: string) => uniqueCalls(endpoint.split('=')[1], name);
      const unsplit = await callsOf('unsplit');
      splitWithLastingRecords(run);
      await migrated(client);
      const early = await callsOf('early');
      await backUp();
      return { unsplit, early, tail: await callsOf('tail') };
    },
  },
  declared: {
    addedFlags: ['--max-bytes=512KiB', '--eviction=volatile-lru'],
    async write(client, run, backUp) {
      // Otherwise the loaded values would have expired when the fixture is opened.
      run('config', 'set', 'cache.ttl_after_restart', 'reset');
      await writeLoaded(client, 'early');
      await backUp();
      await overfill(client);
      await writeLoaded(client, 'tail');
    },
  },
  moving: {
    async write(client, run, _backUp, endpoint) {
      splitWithLastingRecords(run);
      await migrated(client);
      await client.setMany(range(MOVED_KEYS).map((at) => [`job:${at}`, `${at}`.padEnd(16_000)]));
      await writeTagged(client, 'job');
      const job = await keyedCalls(endpoint, 'job');
      client.admin.changeSettings({ changes: { keyGroups: 'job:*' } }).catch(() => {});
      // The target has most keys after the first move. A few entries later, it copies the rest.
      for (let openedIndex: number | undefined; ; ) {
        const { groups } = await client.admin.status({});
        const target = groups.find(({ entries }) => entries > MOVED_KEYS / 2);
        if (target === undefined) continue;
        openedIndex ??= target.appliedIndex;
        if (target.appliedIndex >= openedIndex + 8) return { job };
      }
    },
    isWanted: (steps) => steps.some(({ control }) => control?.kind === 'moveKeys'),
  },
  prepared: interrupted(false),
  decided: interrupted(true),
};

async function lastSteps(dataDir: string): Promise<LastSteps[]> {
  // Reading entries needs no timers.
  const storage = await inspectStorage(dataDir, { defer: setImmediate } as Scheduler);
  const steps: LastSteps[] = [];
  for (const { group, firstIndex, lastIndex } of storage.groupLogs) {
    steps[group] = {};
    for (let index = firstIndex; index <= lastIndex; index++) {
      const [{ kind, data }] = await new Promise<readonly Entry[]>((resolve, reject) =>
        storage.readEntries(group, index, 1, (error, read) =>
          error ? reject(error) : resolve(read),
        ),
      );
      if (kind !== 'normal') continue;
      const { span = steps[group].span, control = steps[group].control } = decodeEntry(data).header;
      const isSoft = control?.kind === 'setBudget' && control.isSoft;
      steps[group] = { span, control, hasSoftBudget: steps[group].hasSoftBudget || isSoft };
    }
  }
  await storage.close();
  return steps;
}

/** Writes `NAME/`, `NAME.json` and perhaps `NAME.backup` into `home`. */
export async function record(home: string, name: string): Promise<void> {
  const { hasRedisPort, addedFlags = [], write, isWanted } = scenarios[name];
  const redis = `127.0.0.1:${await freePorts(1)}`;
  const flags = hasRedisPort ? [`--redisaddr=${redis}`] : [];
  const dataDir = join(home, name);
  let backup: Contents = {};
  let responses: Recording['responses'];
  for (let attempt = 1; ; attempt++) {
    if (addedFlags.length > 0) await withNode(dataDir, (client) => client.set('started', 'once'));
    await withNode(
      dataDir,
      async (client, endpoint, node) => {
        const run = (...args: string[]): string => runCashe(...args, endpoint);
        const backUp = async (): Promise<void> => {
          run('backup', join(home, `${name}.backup`));
          backup = await contentsOf(client);
        };
        responses = await write(client, run, backUp, endpoint, redis);
        await node.kill();
      },
      ...flags,
      ...addedFlags,
    );
    if (isWanted?.(await lastSteps(dataDir)) ?? true) break;
    if (attempt === ATTEMPTS_MAX) throw new Error(`${name}: no kill came at the wanted moment`);
    await rm(dataDir, { recursive: true });
  }
  // Opening a directory changes it, so the release reads a copy.
  const copy = `${dataDir}.copy`;
  await cp(dataDir, copy, { recursive: true, filter: (path) => !path.includes('/lock-') });
  const contents = await withNode(copy, contentsOf, ...addedFlags);
  await rm(copy, { recursive: true });
  const states = statesIn(runCashe('verify', dataDir));
  const recording: Recording = { states, contents, backup, responses };
  await writeFile(join(home, `${name}.json`), JSON.stringify(recording));
}
