/** Adapts each benchmarked client to a common interface with string keys and byte values. */

import { Consistency, type GetResponse, KVClient } from '@cashe/proto';
import { clientCredentialsOf, tlsFilesOf } from '../common/certificates.js';
import { sdkOf } from '../common/checkout.js';
import type { ClientKind, ConnectOptions } from '../load/load-messages.js';
import { EtcdClient } from './etcd-client.js';
import { connectRedis, connectRedisCluster, connectReplicatedRedis } from './redis-client.js';
import { channelOptions, unaryCall } from './unary-call.js';

export interface LoadClient {
  set(key: string, value: Uint8Array): Promise<unknown>;
  /** Resolves to undefined on a miss. */
  get(key: string): Promise<Uint8Array | undefined>;
  close(): Promise<void> | void;
}

const callTimeoutMs = 30_000;

/** Only the SDK uses all endpoints. The other clients use the first. */
export async function openClient(
  kind: ClientKind,
  endpoints: readonly string[],
  { checkout, certsDir }: ConnectOptions = {},
): Promise<LoadClient> {
  const [endpoint] = endpoints;
  if (endpoint === undefined) throw new RangeError('a client needs an endpoint');
  switch (kind) {
    case 'sdk':
      return (await sdkOf(checkout)).connect({
        endpoints,
        ...(certsDir === undefined ? {} : { tls: tlsFilesOf(certsDir, 'client') }),
        values: 'bytes',
        timeoutMs: callTimeoutMs,
        connectTimeoutMs: callTimeoutMs,
      });
    case 'grpc':
      return new GrpcLoadClient(endpoint, certsDir);
    case 'redis':
    case 'redis-pipelined':
      return connectRedis(endpoint, kind === 'redis-pipelined');
    case 'redis-cluster':
      return connectRedisCluster(endpoint);
    case 'redis-replicated':
      return connectReplicatedRedis(endpoint);
    case 'etcd':
      return new EtcdClient(endpoint);
  }
}

/** Makes one unary call per op with the generated gRPC client. */
class GrpcLoadClient implements LoadClient {
  readonly #client: KVClient;

  constructor(endpoint: string, certsDir: string | undefined) {
    this.#client = new KVClient(endpoint, clientCredentialsOf(certsDir), channelOptions);
  }

  set(key: string, value: Uint8Array): Promise<unknown> {
    return unaryCall((done) => this.#client.set({ key, value, keepTtl: false }, done));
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
