/** Counters, transactions and scripts. Each increments the field of its id in one or two hashes. */
import type { Cashe } from '@cashe/client';
import {
  HashesIncrementRequest,
  HashesService,
  ScriptsEvalRequest,
  ScriptsService,
} from '@cashe/proto/data';
import { type Context, type CountedCall, sdkOutcomes } from './context.js';
import { Ledger } from './ledger.js';
import type { ClientName } from './messages.js';

/** Enough that the two hashes of a write are in every combination of shards. */
const hashesPerTally = 32;
/** The second key is not declared, as in BullMQ's scripts. */
const script = `
  redis.call('HINCRBY', KEYS[1], ARGV[1], 1)
  return redis.call('HINCRBY', ARGV[2], ARGV[1], 1)`;

export const hashOf = (tally: string, id: number): string => `${tally}:${id % hashesPerTally}`;

export async function readTally(sdk: Cashe, tally: string): Promise<Map<number, number>> {
  const counts = new Map<number, number>();
  for (let at = 0; at < hashesPerTally; at += 1) {
    const hash = await sdk.commands.with({ timeoutMs: 60_000 }).hgetall(hashOf(tally, at));
    for (const [id, count] of Object.entries(hash)) counts.set(Number(id), Number(count));
  }
  return counts;
}

export function countedCalls({ sdk, redis, grpc }: Context): CountedCall[] {
  const outcomes = { SDK: sdkOutcomes, ioredis: redis, gRPC: grpc };
  const { commands } = sdk;
  const sdkScript = commands.defineScript(script);

  function counted(
    client: ClientName,
    name: 'counter' | 'transaction' | 'script',
    write: (field: string, first: string, second: string) => Promise<unknown>,
  ): CountedCall {
    const ledger = new Ledger(`${client} ${name}`, outcomes[client]);
    const first = `tally:${client}:${name}:first`;
    const second = `tally:${client}:${name}:second`;
    const tallies = name === 'counter' ? [first] : [first, second];
    return {
      client,
      name,
      weight: name === 'counter' ? 150 : 40,
      run: () => ledger.record((id) => write(String(id), hashOf(first, id), hashOf(second, id))),
      async audit() {
        const counts = await Promise.all(tallies.map((tally) => readTally(sdk, tally)));
        return { writes: ledger.size, violations: ledger.check(...counts) };
      },
    };
  }

  return [
    counted('SDK', 'counter', (field, key) => commands.hincrby(key, field, 1)),
    counted('SDK', 'transaction', (field, ...keys) =>
      commands.transaction((tx) => keys.map((key) => tx.hincrby(key, field, 1))),
    ),
    counted('SDK', 'script', (field, first, second) => sdkScript([first], [field, second])),
    counted('ioredis', 'counter', (field, key) => redis.call('HINCRBY', key, field, 1)),
    counted('ioredis', 'transaction', (field, ...keys) =>
      redis.multi(keys.map((key) => ['hincrby', key, field, 1])),
    ),
    counted('ioredis', 'script', (field, first, second) =>
      redis.call('EVAL', script, 1, first, field, second),
    ),
    counted('gRPC', 'counter', (field, key) => {
      const request = { key, name: Buffer.from(field), delta: '1' };
      return grpc.call(HashesService.increment, HashesIncrementRequest.create(request));
    }),
    counted('gRPC', 'script', (field, first, second) => {
      const request = { script, keys: [first], args: [Buffer.from(field), Buffer.from(second)] };
      return grpc.call(ScriptsService.eval, ScriptsEvalRequest.create(request));
    }),
  ];
}
