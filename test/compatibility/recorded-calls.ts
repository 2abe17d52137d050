/** Writes whose effects `contentsOf` cannot see: idempotency records and tags. */
import type { Cashe } from '@cashe/client';
import { ExecuteRequest, KVClient, SetRequest } from '@cashe/proto';
import { credentials, Metadata } from '@grpc/grpc-js';
import { responseOf } from '../../packages/server/test/support/api-fixture.js';
import { range } from './grouped-keys.js';

/** A fixture has the records of exactly these calls, so never change them. */
function callsOf(key: string) {
  const execute = (...args: string[]) => ['execute', ExecuteRequest.create({ args })];
  return [
    ['set', SetRequest.create({ key, value: Buffer.from('1') })],
    execute('INCR', key),
    execute('RPUSH', `${key}:list`, 'first'.repeat(2000), 'second'),
    execute('LPOP', `${key}:list`),
    execute('RENAME', key, `${key}:renamed`),
  ];
}

/** Makes calls with idempotency keys in and across all shards. Returns the responses as JSON. */
export async function keyedCalls(endpointFlag: string, prefix: string): Promise<string[]> {
  const kv = new KVClient(endpointFlag.split('=')[1], credentials.createInsecure());
  const responses: string[] = [];
  try {
    for (const [method, request] of range(6).flatMap((at) => callsOf(`${prefix}:keyed:${at}`))) {
      const metadata = new Metadata();
      metadata.set('idempotency-key', `${prefix}-${responses.length}`);
      const { reply, revision } = await responseOf((done) => kv[method](request, metadata, done));
      responses.push(JSON.stringify(reply ?? revision));
    }
  } finally {
    kv.close();
  }
  return responses;
}

export const TAGGED_KEYS = 6;

/** The last of the 256 tags of a key, which no other key has. It has the greatest length. */
export const ownTag = (prefix: string, at: number): string => `${prefix} ${at}`.padEnd(4096, '.');

export async function writeTagged(cashe: Cashe, prefix: string): Promise<void> {
  const shared = range(255).map((at) => `${prefix} tag ${at}`);
  for (const at of range(TAGGED_KEYS)) {
    await cashe.set(`${prefix}:tagged:${at}`, 'value', { tags: [...shared, ownTag(prefix, at)] });
  }
}
