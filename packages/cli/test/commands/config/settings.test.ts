// Runtime settings of a real node, changed through raw gRPC and through `cashe config`.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@cashe/client';
import { PAYLOAD_SLACK_BYTES } from '@cashe/codec';
import {
  type ChangeSettingsResponse,
  ClusterClient,
  type ConfigureNodeResponse,
  Eviction,
  type GetSettingsResponse,
  LogLevel,
  Reads,
  type StatusResponse,
} from '@cashe/proto';
import { startNode } from '@cashe/server';
import type { RunningNode } from '@cashe/server/config';
import { credentials, type ServiceError, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { responseOf } from '../../../../server/test/support/api-fixture.js';
import { clusterActions } from '../../../src/commands/cluster/cluster-commands.js';
import { configSetActions } from '../../../src/commands/config/config-set-actions.js';
import { settableOf } from '../../../src/commands/config/settable.js';
import { openCluster } from '../../../src/connection/cluster-client.js';
import type { Actions } from '../../../src/program/actions.js';
import { runProgram } from '../../../src/program/program.js';
import { fakeIo } from '../../support/io.js';

let directory = '';
let node: RunningNode;
let cluster: ClusterClient;

function start(options: Parameters<typeof startNode>[0] = {}): Promise<RunningNode> {
  const ports = { listen: '127.0.0.1:0', raftListen: '127.0.0.1:0' };
  return startNode({ id: 'one', ...ports, dataDir: join(directory, 'one'), ...options });
}

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-settings-'));
  node = await start({ capacity: 100 });
  await node.ready;
  cluster = new ClusterClient(node.clientAddress, credentials.createInsecure());
});
afterAll(async () => {
  cluster.close();
  await node.stop();
});
afterAll(() => rm(directory, { recursive: true }));

type Ran = { readonly code: number; readonly out: string; readonly errorLines: readonly string[] };

async function config(...argv: readonly string[]): Promise<Ran> {
  const io = fakeIo();
  const actions = configSetActions(openCluster, io) as Actions;
  const endpoint = `--endpoint=${node.clientAddress}`;
  const code = await runProgram(['config', ...argv, endpoint], actions, io, '1.2.3');
  return { code, out: io.out.join(''), errorLines: io.errorLines };
}

/** The status and details of a rejected call. */
async function rejection(call: Promise<unknown>): Promise<readonly [string | undefined, string]> {
  const error = await call.then(
    () => undefined,
    (reason: ServiceError) => reason,
  );
  return [error && status[error.code], error?.details ?? ''];
}

function change(changes: object): Promise<ChangeSettingsResponse> {
  const unchanged = { eviction: Eviction.UNSPECIFIED, reads: Reads.UNSPECIFIED };
  const request = { changes: { ...unchanged, ...changes } };
  return responseOf((done) => cluster.changeSettings(request, done));
}

function configure(request: object): Promise<ConfigureNodeResponse> {
  const unchanged = { logLevel: LogLevel.UNSPECIFIED };
  return responseOf((done) => cluster.configureNode({ ...unchanged, ...request }, done));
}

describe('ChangeSettings', () => {
  it('changes the given settings and returns all, like GetSettings', async () => {
    const before = await responseOf<GetSettingsResponse>((done) => cluster.getSettings({}, done));
    const changed = await change({ sessionsMax: 77, eviction: Eviction.NOEVICTION });
    expect(changed.revision).toBe(before.revision + 1);
    expect(changed.settings).toMatchObject({
      sessionsMax: 77,
      cache: { entriesMax: 100, eviction: Eviction.NOEVICTION },
    });
    const after = await responseOf<GetSettingsResponse>((done) => cluster.getSettings({}, done));
    expect(after).toEqual(changed);
    await change({ eviction: Eviction.LRU });
  });

  it('names the allowed range for an invalid value', async () => {
    expect(await rejection(change({ replicationFactor: 10 }))).toEqual([
      'INVALID_ARGUMENT',
      'replicationFactor is 10; it must be an integer from 1 to 9',
    ]);
    expect(await rejection(change({ eviction: 9 }))).toEqual([
      'INVALID_ARGUMENT',
      'eviction is 9; EVICTION_LRU and EVICTION_NOEVICTION and EVICTION_VOLATILE_LRU are allowed',
    ]);
    expect(await rejection(change({}))).toEqual([
      'INVALID_ARGUMENT',
      'no settings were provided to change',
    ]);
    const missing = responseOf((done) => cluster.changeSettings({ changes: undefined }, done));
    expect(await rejection(missing)).toEqual(['INVALID_ARGUMENT', 'changes is missing']);
  });

  it('shrinks an idle cache to a lowered limit, which Status reports', async () => {
    const client = await connect({ endpoints: [node.clientAddress], timeoutMs: 100_000 });
    for (let at = 0; at < 50; at++) await client.set(`k${at}`, 'v');
    await change({ entriesMax: 10 });
    const entries = async (): Promise<number | undefined> => {
      const { groups, cache } = await responseOf<StatusResponse>((done) =>
        cluster.status({}, done),
      );
      expect(cache?.entriesMax).toBe(10);
      return groups[0]?.entries;
    };
    let left = await entries();
    while (left !== 10) left = await entries();
    expect(await client.get('k39')).toBeUndefined();
    expect(await client.get('k40')).toBe('v');
    await client.close();
  });
});

describe('SetAccess', () => {
  it('rejects an invalid policy, naming the field', async () => {
    const set = (policy: object | undefined, expectedRevision: number): Promise<unknown> => {
      const empty = { roles: [], bindings: [], tokens: [] };
      const whole = policy && { ...empty, ...policy };
      return responseOf((done) => cluster.setAccess({ policy: whole, expectedRevision }, done));
    };
    expect(await rejection(set(undefined, 1))).toEqual(['INVALID_ARGUMENT', 'policy is missing']);
    expect((await rejection(set({}, 0)))[1]).toContain('expected_revision is 0');
    const grants = [{ verb: 0, prefix: '' }];
    expect(await rejection(set({ roles: [{ name: 'r', grants }] }, 1))).toEqual([
      'INVALID_ARGUMENT',
      'the verb of a grant is 0; VERB_READ, VERB_WRITE and VERB_ADMIN are allowed',
    ]);
    const bindings = [{ principal: 'client/a', role: 'r' }];
    expect(await rejection(set({ bindings }, 1))).toEqual([
      'INVALID_ARGUMENT',
      'binding of client/a: there is no role "r"',
    ]);
    expect(await rejection(set({}, 7))).toEqual([
      'ABORTED',
      expect.stringContaining('at revision 1, not 7'),
    ]);
  });
});

describe('ConfigureNode', () => {
  it('applies new limits from the next call, and returns them', async () => {
    const before = await configure({});
    expect(before).toMatchObject({ nodeId: 'one', logLevel: LogLevel.INFO });
    const changed = await configure({ watchStreamsMax: 1 });
    expect(changed).toEqual({ ...before, watchStreamsMax: 1 });
    const [first, second] = [cluster.watchTopology({}), cluster.watchTopology({})];
    first.on('error', () => undefined);
    const rejected = await new Promise<ServiceError>((resolve) => second.once('error', resolve));
    expect([rejected.code, rejected.details]).toEqual([
      status.RESOURCE_EXHAUSTED,
      expect.stringMatching(/^at most 1 watches of the topology .*your quota is used up$/),
    ]);
    first.cancel();
    await configure({ watchStreamsMax: before.watchStreamsMax });
  });

  it('rejects the whole request if one value is out of range', async () => {
    const before = await configure({});
    const wrong = configure({ unaryCallsMax: 5, totalBytesMax: 1 });
    expect((await rejection(wrong))[1]).toMatch(/^total_bytes_max is 1; 16777216 to /);
    expect((await rejection(configure({ logLevel: 9 })))[1]).toContain('LOG_LEVEL_ERROR');
    expect(await configure({})).toEqual(before);
  });
});

describe('cashe config', () => {
  it('sets a cluster setting by its configuration file key', async () => {
    const set = await config('set', 'cache.max_bytes', '64MiB');
    expect(set).toMatchObject({ code: 0, errorLines: [] });
    expect(set.out).toMatch(/^cache\.max_bytes = 64MiB on all nodes \(settings at revision \d+\)/);
    expect(await config('get', 'cache.max_bytes')).toMatchObject({ code: 0, out: '64MiB\n' });
    expect((await config('set', 'cache.capacity', 'none')).code).toBe(0);
    expect((await config('get', 'cache.capacity')).out).toBe('none\n');
  });

  it('prints the limit in effect where the stored value stands for another', async () => {
    const key = 'cache.max_command_ms';
    expect((await config('get', key)).out).toBe('3000\n');
    const lines = JSON.parse((await config('get', key, '--json')).out);
    expect(lines).toEqual([{ key, value: 3000, stored: 0, of: 'cluster' }]);
    const { limits } = await responseOf<StatusResponse>((done) => cluster.status({}, done));
    const printed = async (name: string) =>
      settableOf(name).parse((await config('get', name)).out.trim());
    for (const name of ['cache.max_request_bytes', 'cache.max_reply_bytes']) {
      expect(await printed(name)).toBe(limits.opBytesMax - PAYLOAD_SLACK_BYTES);
      await config('set', name, '1KiB');
      expect(await printed(name)).toBe(limits.valueBytesMax);
      await config('set', name, '200MiB');
      expect(await printed(name)).toBe(200 * 2 ** 20);
    }
  });

  it('sets the read mode', async () => {
    const set = await config('set', 'cache.reads', 'lease');
    expect(set.out).toMatch(/^cache\.reads = lease on all nodes/);
    expect((await config('get')).out).toMatch(/cache\.reads +lease/);
    const io = fakeIo();
    const options = {
      endpoints: [node.clientAddress],
      timeoutMs: 10_000,
      json: false,
      replicas: false,
      watch: false,
    };
    await clusterActions(openCluster, io).status(options);
    expect(io.out.join('')).toMatch(/replication factor \d, reads by lease$/m);
    expect((await config('set', 'cache.reads', 'clock')).code).not.toBe(0);
    expect((await config('set', 'cache.reads', 'quorum')).code).toBe(0);
  });

  it('sets the default TTL', async () => {
    const set = await config('set', 'cache.default_ttl_ms', '60000');
    expect(set.out).toMatch(/^cache\.default_ttl_ms = 60000 on all nodes/);
    const client = await connect({ endpoints: [node.clientAddress], timeoutMs: 100_000 });
    await client.set('k', 'v');
    expect((await client.getEntry('k'))?.ttlMs).toBeLessThanOrEqual(60_000);
    await client.set('k', 'v', { ttlMs: null });
    expect((await client.getEntry('k'))?.ttlMs).toBeUndefined();
    expect((await config('set', 'cache.default_ttl_ms', 'none')).code).toBe(0);
    await client.set('k', 'v');
    expect((await client.getEntry('k'))?.ttlMs).toBeUndefined();
    await client.close();
  });

  it('sets a per-node setting', async () => {
    const set = await config('set', 'limits.unary_calls_max', '500');
    expect(set.out).toBe('limits.unary_calls_max = 500 on one, until it stops\n');
    expect((await config('get', 'limits.unary_calls_max')).out).toBe('500\n');
  });

  it('lists only the replicated settings if it has several endpoints', async () => {
    const { out } = await config('get', '--endpoint=127.0.0.1:1');
    expect(out).toMatch(/^cluster\.replication_factor +3 +cluster$/m);
    expect(out).not.toContain('logging.level');
  });

  it('lists every runtime setting with its scope and value', async () => {
    const { out } = await config('get');
    expect(out).toMatch(/^KEY +VALUE +OF$/m);
    expect(out).toMatch(/^cluster\.replication_factor +3 +cluster$/m);
    expect(out).toMatch(/^logging\.level +info +one$/m);
    const lines = JSON.parse((await config('get', '--json')).out);
    expect(lines).toContainEqual({ key: 'cache.eviction', value: 'lru', of: 'cluster' });
  });

  it('explains an invalid key or value', async () => {
    const unknown = await config('set', 'cache.capacty', '5');
    expect(unknown.code).toBe(2);
    expect(unknown.errorLines[0]).toMatch(/unknown key "cache\.capacty"; did you mean cache\.cap/);
    const fixed = await config('set', 'listen.client', ':1');
    expect(fixed.errorLines[0]).toMatch(/listen\.client cannot change at runtime/);
    const bad = await config('set', 'cache.eviction', 'fifo');
    expect(bad.errorLines[0]).toMatch(/cache\.eviction must be one of lru, noeviction/);
    // The node logs in the process of this test.
    const level = await config('set', 'log.level', 'debug');
    expect([level.code, level.errorLines[0]]).toEqual([
      5,
      expect.stringContaining('the embedding application owns the logger'),
    ]);
  });
});

describe('a restart with settings that differ from the stored ones', () => {
  it('keeps the stored setting, and warns with both values', async () => {
    await config('set', 'cache.capacity', '123');
    await node.stop();
    const quiet = (): void => undefined;
    const warned = new Promise<unknown>((resolve) => {
      const warn = (message: string, fields?: object): void => {
        if (message === 'configured setting overridden by the cluster') resolve(fields);
      };
      const log = { error: quiet, warn, info: quiet, debug: quiet };
      void start({ capacity: 100, log }).then((started) => {
        node = started;
      });
    });
    expect(await warned).toEqual({
      difference: expect.stringMatching(/cache.capacity is 100, but the cluster has 123: set/),
    });
    await node.ready;
    cluster.close();
    cluster = new ClusterClient(node.clientAddress, credentials.createInsecure());
    const { settings } = await responseOf<GetSettingsResponse>((done) =>
      cluster.getSettings({}, done),
    );
    expect(settings?.cache?.entriesMax).toBe(123);
  });
});
