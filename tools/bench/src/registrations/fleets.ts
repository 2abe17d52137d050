/** The clients that keep keys registered: Cashe's SDK, unary gRPC calls, and etcd's leases. */
import { connect } from '@cashe/client';
import { createReader, createWriter } from '@cashe/codec';
import { LockClaim, LocksClient } from '@cashe/proto';
import { Client, credentials } from '@grpc/grpc-js';

export const TTL_MS = 10_000;
export const RENEWAL_MS: number = TTL_MS / 3;
const VALUE: Buffer = Buffer.alloc(100, 'v');

/** One connection, which stands for several processes. */
interface Registrar {
  register(key: string): Promise<void>;
  close(): Promise<void>;
}

/** `onLost` is called for each key that the cluster has not kept. */
export type Open = (endpoint: string, onLost: () => void) => Promise<Registrar>;

const separately = { 'grpc.use_local_subchannel_pool': 1 };

export const openSdk: Open = async (endpoint, onLost) => {
  const cashe = await connect(endpoint);
  const checks: NodeJS.Timeout[] = [];
  return {
    register: async (key) => {
      const registration = await cashe.register(key, VALUE, { ttlMs: TTL_MS });
      checks.push(setInterval(() => registration.isRegistered || onLost(), RENEWAL_MS));
    },
    close: () => {
      for (const check of checks) clearInterval(check);
      return cashe.close();
    },
  };
};

export const openUnary: Open = async (endpoint, onLost) => {
  const locks = new LocksClient(endpoint, credentials.createInsecure(), separately);
  const renewals = new Renewals();
  return {
    register: async (key) => {
      const claim = LockClaim.create({ key, owner: key, ttlMs: TTL_MS, value: VALUE });
      const { token } = await responseOf<{ token: number }>((done) =>
        locks.register({ claim, waitMs: 0 }, done),
      );
      renewals.add(() => locks.renew({ claim, token }, (error) => error && onLost()));
    },
    close: async () => renewals.end(locks),
  };
};

/** Each key has its own lease, as each process would. The renewals share one stream. */
export const openEtcd: Open = async (endpoint, onLost) => {
  const etcd = new Client(endpoint, credentials.createInsecure(), separately);
  const raw = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
  const call = (path: string, request: Uint8Array): Promise<Buffer> =>
    responseOf((done) => etcd.makeUnaryRequest(`/etcdserverpb.${path}`, raw, raw, request, done));
  const stream = etcd.makeBidiStreamRequest('/etcdserverpb.Lease/LeaseKeepAlive', raw, raw);
  stream.on('data', (response: Buffer) => hasTtl(response) || onLost()).on('error', onLost);
  const renewals = new Renewals();
  return {
    register: async (key) => {
      const id = 1 + Number(key.split('/').at(-1));
      const [grant, put, keepAlive] = [createWriter(), createWriter(), createWriter()];
      grant.uint(1, TTL_MS / 1_000);
      grant.uint(2, id);
      await call('Lease/LeaseGrant', grant.finish());
      put.string(1, key);
      put.bytes(2, VALUE);
      put.uint(3, id);
      await call('KV/Put', put.finish());
      keepAlive.uint(1, id);
      const request = raw(keepAlive.finish());
      renewals.add(() => stream.write(request));
    },
    close: async () => {
      stream.cancel();
      renewals.end(etcd);
    },
  };
};

/** The response for an expired lease lacks field 3, its TTL. */
function hasTtl(response: Uint8Array): boolean {
  const reader = createReader(response);
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag >>> 3 === 3) return true;
    reader.skip(tag);
  }
  return false;
}

class Renewals {
  readonly #timers: NodeJS.Timeout[] = [];

  add(renew: () => unknown): void {
    this.#timers.push(setInterval(renew, RENEWAL_MS));
  }

  end(client: Client): void {
    for (const timer of this.#timers) clearInterval(timer);
    client.close();
  }
}

function responseOf<T>(
  call: (done: (error: Error | null, response?: T) => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    call((error, response) => (error ? reject(error) : resolve(response!)));
  });
}
