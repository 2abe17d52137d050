/** Writes whose effects `contentsOf` cannot see: idempotency records and tags. */
import type { Cashe } from '@cashe/client';
import { connectGrpc } from '@cashe/client/grpc';
import { ExecuteRequest, KVClient, SetRequest } from '@cashe/proto';
import { credentials, Metadata } from '@grpc/grpc-js';
import { expect } from '@jest/globals';
import { responseOf } from '../../packages/server/test/support/api-fixture.js';
import { range } from './grouped-keys.js';

const WAIT_MS = 100_000;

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

/**
 * Makes calls whose records need `record` ops, with ordinary and with unique idempotency keys.
 * Returns the responses as JSON, and fails if a call has run twice.
 * A fixture has the records of exactly these calls, so never change them.
 */
export async function uniqueCalls(address: string, name: string): Promise<string[]> {
  await using client = await connectGrpc(address, {
    timeoutMs: WAIT_MS,
    connectTimeoutMs: WAIT_MS,
  });
  const { kv } = client;
  const responses: unknown[] = [];
  for (const more of [{}, { 'cashe-unique-key': 'true' }]) {
    const key = `${name}:${responses.length}`;
    const own = () => ({ metadata: { 'idempotency-key': `${name} ${responses.length}`, ...more } });
    responses.push(await kv.set({ key: `${key}:old`, value: Buffer.from('v') }, own()));
    responses.push({ removed: (await kv.clear({ prefix: `${key}:` }, own())).removed });
    responses.push(await kv.invalidateTag({ tag: key }, own()));
    const tagged = { key: `${key}:n`, value: Buffer.from('1'), tags: { names: [key] } };
    responses.push(await kv.set(tagged, own()));
    responses.push(await kv.increment({ key: `${key}:n` }, own()));
    responses.push(await kv.execute({ args: ['INCR', `${key}:n`] }, own()));
    expect(Buffer.from((await kv.get({ key: `${key}:n` })).value).toString()).toBe('3');
  }
  return responses.map((response) => JSON.stringify(response));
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
