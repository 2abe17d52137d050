// Tests the options and statistics of side-by-side runs on fixed data, and the etcd client against
// a small server that follows etcd's .proto.
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { describe, expect, it } from '@jest/globals';
import { EtcdClient } from '../src/clients/etcd-client.js';
import { startForeign } from '../src/compare/foreign-process.js';
import { roundOptionsOf } from '../src/rounds/options.js';
import { ratiosOf, spreadOf } from '../src/rounds/ratios.js';
import { costTable, rateTable, systemRatio } from '../src/rounds/report.js';
import { runRounds } from '../src/rounds/rounds.js';
import type { Trial } from '../src/rounds/trial.js';

describe('comparison options', () => {
  it('reject invalid values', () => {
    const valid = {
      seconds: '0.5',
      'warm-up': '1',
      rounds: '9',
      'round-trip-ms': '0',
      'sync-ms': '0',
    };
    expect(roundOptionsOf(valid)).toMatchObject({ seconds: 0.5, rounds: 9 });
    expect(() => roundOptionsOf({ ...valid, baseline: '/dev' })).toThrow('npm run build');
    expect(() => roundOptionsOf({ ...valid, 'sync-ms': 'x' })).toThrow('0 to 100; not x');
    expect(() => roundOptionsOf({ ...valid, seconds: '0' })).toThrow('0.05 to 60');
  });
});

describe('comparison statistics', () => {
  it('are the median, minimum and maximum', () => {
    expect(spreadOf([3, 9, 1])).toEqual({ median: 3, min: 1, max: 9 });
    expect(spreadOf([4, 2])).toEqual({ median: 3, min: 2, max: 4 });
    expect(() => spreadOf([])).toThrow(RangeError);
  });

  it('compute ratios per round, not from the overall medians', () => {
    expect(ratiosOf([10, 40, 20], [10, 20, 40])).toEqual({ median: 1, min: 0.5, max: 2 });
    expect(() => ratiosOf([1, 2], [1])).toThrow(RangeError);
  });

  it('are printed in Markdown tables, without the columns that nothing measured', async () => {
    const trialOf = (system: string, rates: number[]): Trial => {
      let leader = 0;
      return {
        caseName: 'set',
        system,
        servers: { cpuMicros: async () => ({ leader, followers: [leader / 2, 0] }) },
        run: async () => {
          const ops = rates.shift() ?? 0;
          leader += 20 * ops;
          return { ops, seconds: 1 };
        },
      };
    };
    // The warm-up ends after four rates without a gain, and three rounds follow.
    const trials = [
      trialOf('Cashe, SDK', [100, 200, 190, 370, 400, 410, 380, 400, 390, 500, 300, 400]),
      trialOf('Redis, ioredis', [900, 900, 900, 900, 900, 1_000, 1_000, 500]),
    ];
    const series = await runRounds(trials, { seconds: 1, warmupSeconds: 1, rounds: 3 });
    expect(series.map(({ coldSeconds }) => coldSeconds)).toEqual([3, 0]);
    const ratios = ['Redis, ioredis', 'etcd'].map((theirs) => systemRatio('Cashe, SDK', theirs));
    expect(`${rateTable(series, ratios)}\n\n${costTable(series)}`.split('\n')).toEqual([
      '| Case | Cashe, SDK | Redis, ioredis | Cashe, SDK : Redis, ioredis |',
      '| ---- | ---------: | -------------: | --------------------------: |',
      '| set  |        400 |          1,000 |            0.40 (0.30-0.80) |',
      '',
      '| Case |         System | Leader µs/op | Each follower µs/op | Busiest node µs/op |',
      '| ---- | -------------: | -----------: | ------------------: | -----------------: |',
      '| set  |     Cashe, SDK |         20.0 |                 5.0 |               20.0 |',
      '| set  | Redis, ioredis |         20.0 |                 5.0 |               20.0 |',
    ]);
  });
});

describe('third-party servers', () => {
  it('report how to install a missing program', async () => {
    const program = { command: 'no-such-server', debianPackage: 'no-such-package' };
    await expect(startForeign(program, [], '/dev/null')).rejects.toThrow(
      'no-such-server is not installed; on Debian: apt-get update && apt-get install -y no-such-pa',
    );
  });

  it('the etcd client follows the etcd gRPC API', async () => {
    const stored = new Map<string, Uint8Array>();
    const endpoint = await serveEtcd(stored);
    const client = new EtcdClient(endpoint.address);
    await client.set('ключ', Uint8Array.of(1, 2));
    expect(await client.get('ключ')).toEqual(Uint8Array.of(1, 2));
    expect(await client.get('other')).toBeUndefined();
    expect(await client.status()).toEqual({ memberId: '9', leaderId: '18446744073709551615' });
    client.close();
    endpoint.stop();
  });
});

type Reply = (request: Uint8Array) => BinaryWriter;

async function serveEtcd(stored: Map<string, Uint8Array>) {
  const header = new BinaryWriter().uint32(8).uint64(7n).uint32(16).uint64(9n).finish();
  const withHeader = (): BinaryWriter => new BinaryWriter().uint32(10).bytes(header);
  const fields = (request: Uint8Array): readonly Uint8Array[] => {
    const reader = new BinaryReader(request);
    const found: Uint8Array[] = [];
    while (reader.pos < reader.len) found[reader.tag()[0]] = reader.bytes();
    return found;
  };
  const put: Reply = (request) => {
    const [, key, value] = fields(request);
    stored.set(String(key), value as Uint8Array);
    return withHeader();
  };
  const range: Reply = (request) => {
    const key = fields(request)[1] as Uint8Array;
    const value = stored.get(String(key));
    if (value === undefined) return withHeader();
    const pair = new BinaryWriter().uint32(10).bytes(key).uint32(32).int64(1).uint32(42);
    return withHeader().uint32(18).bytes(pair.bytes(value).finish()).uint32(32).int64(1);
  };
  const status: Reply = () =>
    withHeader().uint32(18).string('3.4.23').uint32(32).uint64(0xffff_ffff_ffff_ffffn);
  const server = new Server();
  const responses = { 'KV/Put': put, 'KV/Range': range, 'Maintenance/Status': status };
  for (const [method, response] of Object.entries(responses)) {
    server.register(
      `/etcdserverpb.${method}`,
      (call: { request: Buffer }, done: (error: null, value: Buffer) => void) =>
        done(null, Buffer.from(response(call.request).finish())),
      (value: Buffer) => value,
      (value: Buffer) => value,
      'unary',
    );
  }
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return { address: `127.0.0.1:${port}`, stop: () => server.forceShutdown() };
}
