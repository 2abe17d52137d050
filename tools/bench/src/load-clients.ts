/** The clients that can make a load, behind one interface: keys are text, values bytes. */
import { connect } from '@cashe/client';
import { Consistency, type GetResponse, KVClient } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { answered } from './answered.js';
import { EtcdClient } from './etcd-client.js';
import type { ClientKind } from './load-messages.js';
import { connectRedis } from './redis-client.js';
import { RestClient } from './rest-client.js';

export interface LoadClient {
  set(key: string, value: Uint8Array): Promise<unknown>;
  /** undefined: there is no such key. */
  get(key: string): Promise<Uint8Array | undefined>;
  close(): Promise<void> | void;
}

const callTimeoutMs = 30_000;

/** All but the SDK talk to the first endpoint alone. */
export async function openClient(
  kind: ClientKind,
  endpoints: readonly string[],
): Promise<LoadClient> {
  const [endpoint] = endpoints;
  if (endpoint === undefined) throw new RangeError('a client needs an endpoint');
  switch (kind) {
    case 'sdk':
      return connect({ endpoints, values: 'bytes', timeoutMs: callTimeoutMs });
    case 'grpc':
      return new GrpcLoadClient(endpoint);
    case 'rest':
      return new RestClient(endpoint);
    case 'redis':
      return connectRedis(endpoint);
    case 'etcd':
      return new EtcdClient(endpoint);
  }
}

/** A call of its own per op, as any program with a generated client makes it. */
class GrpcLoadClient implements LoadClient {
  readonly #client: KVClient;

  constructor(endpoint: string) {
    const options = { 'grpc.enable_http_proxy': 0 };
    this.#client = new KVClient(endpoint, credentials.createInsecure(), options);
  }

  set(key: string, value: Uint8Array): Promise<unknown> {
    return answered((done) => this.#client.set({ key, value, keepTtl: false }, done));
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const { found, value } = await answered<GetResponse>((done) =>
      this.#client.get({ key, consistency: Consistency.UNSPECIFIED }, done),
    );
    return found ? value : undefined;
  }

  close(): void {
    this.#client.close();
  }
}
