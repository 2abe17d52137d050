/** The jobs through the generated calls. */
import { randomUUID } from 'node:crypto';
import { connectGrpc } from '@cashe/client/grpc';
import {
  type Bytes,
  type Calls,
  countOf,
  type Group,
  type GroupCalls,
  LOCK_TTL_MS,
  TIMEOUT_MS,
} from './calls.js';

type Services = Awaited<ReturnType<typeof connectGrpc>>;

export async function generatedCalls(endpoints: readonly string[]): Promise<Calls> {
  const services = await connectGrpc({ endpoints, timeoutMs: TIMEOUT_MS });
  const { kv, locks } = services;
  return {
    set: (key, value) => kv.set({ key, value }),
    get: (key) => kv.get({ key }),
    scan: async (prefix) => {
      const values: Bytes[] = [];
      for (let start: string | undefined = ''; start !== undefined; ) {
        const page: Awaited<ReturnType<typeof kv.scan>> = await kv.scan({
          prefix,
          range: { start },
        });
        for (const { value } of page.keys) values.push(value);
        start = page.cursor;
      }
      return values;
    },
    lock: async (key) => {
      const claim = { key, owner: randomUUID(), ttlMs: LOCK_TTL_MS };
      const { token } = await locks.acquire({ claim });
      return () => locks.release({ claim, token });
    },
    watch: (prefix, onSet) =>
      new Promise((resolve, reject) => {
        const ending = new AbortController();
        const follow = async (): Promise<void> => {
          for await (const { changes } of kv.watch({ prefix }, { signal: ending.signal })) {
            resolve(() => ending.abort());
            for (const { key } of changes) onSet(key);
          }
        };
        follow().catch(reject);
      }),
    groups: groupCalls(services),
  };
}

function groupCalls({ kv, hashes, lists, sets, sortedSets, streams }: Services): GroupCalls {
  const fieldsOf = ({ members, value }: Group) => members.map((name) => ({ name, value }));
  return {
    'set-many': async ({ names, value }) => {
      const { results } = await kv.setMany({ entries: names.map((key) => ({ key, value })) });
      return countOf(results, ({ revision }) => revision > 0);
    },
    'get-many': async ({ names, value }) => {
      const { results } = await kv.getMany({ keys: names });
      return countOf(results, (one) => one.value.length === value.length);
    },
    transaction: async ({ key, names, value }) => {
      const { succeeded, results } = await kv.transaction({
        conditions: [{ key, exists: false }],
        ops: names.map((name) => ({ kind: { $case: 'set', value: { key: name, value } } })),
      });
      return succeeded ? results.length : 0;
    },
    'hash-set': async (group) => {
      const { applied } = await hashes.set({ key: group.key, fields: fieldsOf(group) });
      return applied ? group.names.length : 0;
    },
    'hash-get': async ({ key, members, value }) => {
      const { values } = await hashes.getMany({ key, names: members });
      return countOf(values, (one) => one.value.length === value.length);
    },
    'list-push-pop': async ({ key, members }) => {
      await lists.push({ key, elements: members });
      return (await lists.pop({ keys: [key], count: members.length })).elements.length;
    },
    'set-add': ({ key, members }) => sets.add({ key, members }).then(() => members.length),
    'set-contains': async ({ key, members }) =>
      countOf((await sets.contains({ key, members })).found, Boolean),
    'sorted-add': async ({ key, members }) => {
      await sortedSets.add({ key, members: members.map((member, score) => ({ member, score })) });
      return members.length;
    },
    'sorted-range': async ({ key, names }) => {
      const { members } = await sortedSets.range({ key, pageSize: names.length });
      return countOf(members, ({ score }, at) => score === at);
    },
    'stream-add': async (group) => {
      await streams.add({ key: group.key, fields: fieldsOf(group), maxLength: 1 });
      return group.names.length;
    },
    'stream-range': async ({ key }) =>
      (await streams.range({ key })).entries[0]?.fields.length ?? 0,
  };
}
