/** Connections that repeat one request on the Redis port of a cluster with two shards. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { groupOfKey } from '@cashe/codec';
import { hostAndPort } from '../clients/redis-client.js';
import type { Latencies } from '../common/latencies.js';

export function keyIn(group: number, prefix: string): string {
  for (let at = 0; ; at++) if (groupOfKey(prefix + at, 3) === group) return prefix + at;
}

export interface Load {
  readonly request: string;
  readonly reply: string;
  readonly connections: number;
}

export function set(connections: number): Load {
  return { request: `SET ${keyIn(1, 'c')} 1\n`, reply: '+OK\r\n', connections };
}

export async function repeat(
  endpoint: string,
  load: Load,
  until: { readonly endMs: number },
  into: Latencies,
): Promise<void> {
  const socket = connect({ ...hostAndPort(endpoint), noDelay: true }).setEncoding('latin1');
  await once(socket, 'connect');
  let [received, sentMs] = ['', performance.now()];
  socket.write(load.request);
  for await (const chunk of socket) {
    received += chunk;
    if (!load.reply.startsWith(received)) throw new Error(`unexpected reply: ${received}`);
    if (received !== load.reply) continue;
    const nowMs = performance.now();
    if (nowMs >= until.endMs) return;
    into.note(nowMs - sentMs);
    [received, sentMs] = ['', nowMs];
    socket.write(load.request);
  }
  throw new Error(`${endpoint} closed the connection`);
}
