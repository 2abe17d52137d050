/** The jobs through the SDK's methods. */
import type { Cashe } from '@cashe/client';
import { sdkOf } from '../common/checkout.js';
import {
  type Bytes,
  type Calls,
  countOf,
  type Group,
  type GroupCalls,
  LOCK_TTL_MS,
  TIMEOUT_MS,
} from './calls.js';

export async function sdkCalls(endpoints: readonly string[], checkout?: string): Promise<Calls> {
  const { connect } = await sdkOf(checkout);
  const cashe = await connect({ endpoints, values: 'bytes', timeoutMs: TIMEOUT_MS });
  return {
    set: (key, value) => cashe.set(key, value),
    get: (key) => cashe.get(key),
    scan: async (prefix) => {
      const values: Bytes[] = [];
      for await (const { value } of cashe.scan({ prefix })) values.push(value);
      return values;
    },
    lock: async (key) => {
      const lock = await cashe.lock(key, { ttlMs: LOCK_TTL_MS });
      return () => lock.release();
    },
    watch: async (prefix, onSet) => {
      const watch = cashe.watch({ prefix });
      await watch.ready;
      void (async () => {
        for await (const event of watch) if (event.kind === 'set') onSet(event.key);
      })();
      return () => watch.return?.();
    },
    groups: groupCalls(cashe),
  };
}

function groupCalls(cashe: Cashe<'bytes'>): GroupCalls {
  const { commands } = cashe;
  const fieldsOf = ({ names, value }: Group) => new Map(names.map((name) => [name, value]));
  return {
    'set-many': async ({ names, value }) => {
      const results = await cashe.setMany(names.map((key) => ({ key, value })));
      return countOf(results, ({ revision }) => revision > 0);
    },
    'get-many': async ({ names, value }) =>
      countOf(await cashe.getMany(names), (one) => one?.length === value.length),
    transaction: async ({ key, names, value }) => {
      const { succeeded, results } = await cashe.transaction({
        if: [{ key, exists: false }],
        then: names.map((name) => ({ set: name, value })),
      });
      return succeeded ? results.length : 0;
    },
    'hash-set': (group) => commands.hset(group.key, fieldsOf(group)).then(() => group.names.length),
    'hash-get': async ({ key, names, value }) =>
      countOf(await commands.hmget(key, names), (one) => one?.length === value.length),
    'list-push-pop': async ({ key, members }) => {
      await commands.rpush(key, members);
      return (await commands.lpop(key, members.length))?.length ?? 0;
    },
    'set-add': ({ key, members }) => commands.sadd(key, members).then(() => members.length),
    'set-contains': async ({ key, members }) =>
      countOf<unknown>(await commands.smismember(key, members), Boolean),
    'sorted-add': async ({ key, members }) => {
      await commands.zadd(
        key,
        members.map((member, score) => ({ member, score })),
      );
      return members.length;
    },
    'sorted-range': async ({ key }) => {
      const members = await commands.zrange(key, 0, -1, { withScores: true });
      return countOf(members, ({ score }, at) => score === at);
    },
    'stream-add': async (group) => {
      await commands.xadd(group.key, '*', fieldsOf(group), { maxLen: 1 });
      return group.names.length;
    },
    'stream-range': async ({ key }) =>
      Object.keys((await commands.xrange(key, '-', '+', {}))[0]?.fields ?? {}).length,
  };
}
