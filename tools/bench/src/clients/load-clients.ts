/** Adapts each benchmarked client to a common interface with string keys and byte values. */

import { Agent, type IncomingMessage, request } from 'node:http';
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
    case 'rest':
      return new RestClient(endpoint);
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

/** A minimal REST client with keep-alive, using one connection per concurrent request. */
class RestClient {
  readonly #agent = new Agent({ keepAlive: true });
  readonly #host: string;
  readonly #port: string;

  constructor(endpoint: string) {
    const [host = '', port = ''] = endpoint.split(':');
    this.#host = host;
    this.#port = port;
  }

  async set(key: string, value: Uint8Array): Promise<void> {
    const { status, body } = await this.#send('PUT', key, value);
    if (status !== 200) throw new Error(`REST returned ${status}: ${body}`);
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const { status, body } = await this.#send('GET', key);
    if (status === 404) return undefined;
    if (status !== 200) throw new Error(`REST returned ${status}: ${body}`);
    return body;
  }

  close(): void {
    this.#agent.destroy();
  }

  #send(
    method: string,
    key: string,
    value?: Uint8Array,
  ): Promise<{ readonly status: number | undefined; readonly body: Buffer }> {
    const path = `/v1/keys/${encodeURIComponent(key)}`;
    const headers = value === undefined ? {} : { 'content-length': value.length };
    const target = { host: this.#host, port: this.#port, agent: this.#agent };
    return new Promise((resolve, reject) => {
      const take = (response: IncomingMessage): void => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.once('error', reject);
        response.once('end', () => {
          resolve({ status: response.statusCode, body: Buffer.concat(chunks) });
        });
      };
      const sent = request({ ...target, method, path, headers }, take);
      sent.once('error', reject);
      sent.end(value);
    });
  }
}
