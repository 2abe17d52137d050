/**
 * The load generator. It runs in its own process, so that its CPU use can be measured separately.
 */

import { type LoadClient, openClient } from '../clients/load-clients.js';
import { filled } from './filled.js';
import { type LoadResult, runLoad } from './load.js';
import type { ClientKind, LoadOp, LoadRequest } from './load-messages.js';
// The resource usage probe is imported here rather than preloaded with --import. If preloaded, it
// would start reading IPC messages before this module listens, and early load requests would be
// lost.
import '../cluster/node-probe.js';

type RunRequest = Extract<LoadRequest, { kind: 'run' }>;

const keyCount = 10_000;
/** Concurrent sets while filling the keys. */
const fillers = 100;

/** Ops that open a dedicated client for each run. */
const ownClients: Readonly<Partial<Record<LoadOp, ClientKind>>> = { unary: 'grpc', rest: 'rest' };

class LoadWorker {
  readonly #keys: readonly string[] = Array.from({ length: keyCount }, (_, i) => `bench:${i}`);
  #client: LoadClient | undefined;

  async handle(request: LoadRequest): Promise<LoadResult | undefined> {
    switch (request.kind) {
      case 'connect':
        this.#client = await openClient(request.client, request.endpoints);
        return undefined;
      case 'fill':
        return this.#fill(filled(request.valueBytes));
      case 'run':
        return this.#run(request);
    }
  }

  async #fill(value: Uint8Array): Promise<undefined> {
    const client = this.#connected();
    for (let at = 0; at < this.#keys.length; at += fillers) {
      const keys = this.#keys.slice(at, at + fillers);
      await Promise.all(keys.map((key) => client.set(key, value)));
    }
    // Verify the fill, because misses are cheaper than hits and would inflate the get results.
    const found = await client.get(this.#keys.at(-1) as string);
    if (found?.length !== value.length) throw new Error('a filled key has the wrong value');
  }

  async #run(request: RunRequest): Promise<LoadResult> {
    const kind = ownClients[request.op];
    if (kind === undefined) return this.#runWith(this.#connected(), request);
    const { nodeEndpoint } = request;
    const client = await openClient(kind, nodeEndpoint === undefined ? [] : [nodeEndpoint]);
    try {
      return await this.#runWith(client, request);
    } finally {
      await client.close();
    }
  }

  #runWith(client: LoadClient, { op, valueBytes, callers, seconds }: RunRequest) {
    const value = filled(valueBytes);
    const options = { callers, seconds, keys: this.#keys };
    return op === 'get'
      ? runLoad(options, (key) => client.get(key))
      : runLoad(options, (key) => client.set(key, value));
  }

  #connected(): LoadClient {
    if (this.#client === undefined) throw new Error('received a request before connect');
    return this.#client;
  }
}

const worker = new LoadWorker();
process.on('message', ({ id, request }: { id?: number; request?: LoadRequest }) => {
  // Messages without a `request` are for the resource usage probe, which shares the IPC channel.
  if (id === undefined || request === undefined) return;
  worker.handle(request).then(
    (value) => process.send?.({ id, value }),
    (error: unknown) => process.send?.({ id, error: String(error) }),
  );
});
// node-probe.ts unrefs the IPC channel. Ref it again, because nothing else keeps this process alive
// while it waits for requests.
process.channel?.ref();
process.once('disconnect', () => process.exit());
