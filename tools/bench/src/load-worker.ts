/** The load process: it has a CPU of its own to fight for, and nothing else to do. */
import { filled } from './filled.js';
import { type LoadResult, runLoad } from './load.js';
import { type LoadClient, openClient } from './load-clients.js';
import type { ClientKind, LoadOp, LoadRequest } from './load-messages.js';
// Here and not by --import: whoever listens first gets the messages, and the probe drops these.
import './node-probe.js';

type RunRequest = Extract<LoadRequest, { kind: 'run' }>;

const keyCount = 10_000;
/** Sets under way at once while the key space is filled. */
const fillers = 100;

/** Ops with a client of their own, which is there for one run. */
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
    // Gets that find nothing would be cheaper, and measured as if they had found something.
    const found = await client.get(this.#keys.at(-1) as string);
    if (found?.length !== value.length) throw new Error('the keys do not have the values');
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
    if (this.#client === undefined) throw new Error('asked to work before it was connected');
    return this.#client;
  }
}

const worker = new LoadWorker();
process.on('message', ({ id, request }: { id?: number; request?: LoadRequest }) => {
  // Without a request it is a question for the probe, which shares the channel.
  if (id === undefined || request === undefined) return;
  worker.handle(request).then(
    (value) => process.send?.({ id, value }),
    (error: unknown) => process.send?.({ id, error: String(error) }),
  );
});
// The probe holds the channel to be no reason to stay; to this process it is the only one.
process.channel?.ref();
process.once('disconnect', () => process.exit());
