/** Adapts each benchmarked client to a common interface with string keys and byte values. */

import { randomUUID } from 'node:crypto';
import { Consistency, type GetResponse, KVClient } from '@cashe/proto';
import { credentials, Metadata } from '@grpc/grpc-js';
import { sdkOf } from '../common/checkout.js';
import type { ClientKind, ConnectOptions } from '../load/load-messages.js';
import { EtcdClient } from './etcd-client.js';
import { connectRedis, connectRedisCluster } from './redis-client.js';
import { channelOptions, unaryCall } from './unary-call.js';

export interface LoadClient {
  set(key: string, value: Uint8Array): Promise<unknown>;
  /** Resolves to undefined on a miss. */
  get(key: string): Promise<Uint8Array | undefined>;
  close(): Promise<void> | void;
}

const callTimeoutMs = 30_000;

/** Cashe's clients use all endpoints. The others use the first. */
export async function openClient(
  kind: ClientKind,
  endpoints: readonly string[],
  { checkout }: ConnectOptions = {},
): Promise<LoadClient> {
  const [endpoint] = endpoints;
  if (endpoint === undefined) throw new RangeError('a client needs an endpoint');
  switch (kind) {
    case 'sdk':
      return (await sdkOf(checkout)).connect({
        endpoints,
        values: 'bytes',
        timeoutMs: callTimeoutMs,
        connectTimeoutMs: callTimeoutMs,
      });
    case 'generated':
      return openGenerated(endpoints);
    case 'stubs':
      return new StubsClient(endpoints);
    case 'redis':
    case 'redis-pipelined':
      return connectRedis(endpoint, kind === 'redis-pipelined');
    case 'redis-cluster':
      return connectRedisCluster(endpoint);
    case 'etcd':
      return new EtcdClient(endpoint);
  }
}

async function openGenerated(endpoints: readonly string[]): Promise<LoadClient> {
  const { connectGrpc } = await import('@cashe/client/grpc');
  const timeouts = { timeoutMs: callTimeoutMs, connectTimeoutMs: callTimeoutMs };
  const { kv, close } = await connectGrpc({ endpoints, ...timeouts });
  return {
    set: (key, value) => kv.set({ key, value }),
    get: async (key) => {
      const { found, value } = await kv.get({ key });
      return found ? value : undefined;
    },
    close,
  };
}

/** Calls all nodes in turn and gives each write an idempotency key, as a stock gRPC client does. */
class StubsClient implements LoadClient {
  readonly #client: KVClient;

  constructor(endpoints: readonly string[]) {
    this.#client = new KVClient(`ipv4:${endpoints.join()}`, credentials.createInsecure(), {
      ...channelOptions,
      'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
    });
  }

  set(key: string, value: Uint8Array): Promise<unknown> {
    const metadata = new Metadata();
    metadata.set('idempotency-key', randomUUID());
    return unaryCall((done) => this.#client.set({ key, value, keepTtl: false }, metadata, done));
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const { found, value } = await unaryCall<GetResponse>((done) =>
      this.#client.get({ key, consistency: Consistency.UNSPECIFIED }, done),
    );
    return found ? value : undefined;
  }

  close(): void {
    this.#client.close();
  }
}
