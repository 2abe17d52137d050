/**
 * The load generator. It runs in its own process, so that its CPU use can be measured separately.
 */

import { type LoadClient, openClient } from '../clients/load-clients.js';
import { filled } from './filled.js';
import { type LoadResult, runLoad } from './load.js';
import type { LoadRequest } from './load-messages.js';
import { serveRequests } from './serve-requests.js';

type RunRequest = Extract<LoadRequest, { kind: 'run' }>;
type ConnectRequest = Extract<LoadRequest, { kind: 'connect' }>;

const keyCount = 10_000;
/** Large values get fewer keys, so that they stay below this total. */
const dataBytesMax = 64 * 2 ** 20;
const fillBytesInFlightMax = 8 * 2 ** 20;
/** Concurrent sets while filling the keys. */
const fillersMax = 100;

class LoadWorker {
  readonly #clients: LoadClient[] = [];

  async handle(request: LoadRequest): Promise<LoadResult | undefined> {
    switch (request.kind) {
      case 'connect':
        return this.#connect(request);
      case 'fill':
        return this.#fill(filled(request.valueBytes));
      case 'run':
        return this.#run(request);
    }
  }

  #keysFor(valueBytes: number): readonly string[] {
    const length = Math.min(keyCount, Math.ceil(dataBytesMax / valueBytes));
    return Array.from({ length }, (_, index) => `${valueBytes}:${index}`);
  }

  async #fill(value: Uint8Array): Promise<undefined> {
    const client = this.#connected()[0] as LoadClient;
    const keys = this.#keysFor(value.length);
    const fillers = Math.min(fillersMax, Math.ceil(fillBytesInFlightMax / value.length));
    for (let at = 0; at < keys.length; at += fillers) {
      await Promise.all(keys.slice(at, at + fillers).map((key) => client.set(key, value)));
    }
    // Verify the fill, because misses are cheaper than hits and would inflate the get results.
    const found = await client.get(keys.at(-1) as string);
    if (found?.length !== value.length) throw new Error('a filled key has the wrong value');
  }

  #run({ op, valueBytes, callers, seconds, mustHit }: RunRequest): Promise<LoadResult> {
    const clients = this.#connected();
    const value = filled(valueBytes);
    const options = { callers, seconds, keys: this.#keysFor(valueBytes) };
    const clientOf = (caller: number) => clients[caller % clients.length] as LoadClient;
    const get = async (key: string, caller: number): Promise<void> => {
      const found = await clientOf(caller).get(key);
      if (mustHit && found?.length !== valueBytes) throw new Error(`${key} has the wrong value`);
    };
    const set = (key: string, caller: number) => clientOf(caller).set(key, value);
    return runLoad(options, op === 'get' ? get : set);
  }

  async #connect(request: ConnectRequest): Promise<undefined> {
    const { client, endpoints, isPerEndpoint } = request;
    await Promise.all(this.#clients.splice(0).map(async (old) => old.close()));
    const open = async (own: readonly string[]): Promise<void> => {
      const opened = await openClient(client, own, request);
      this.#clients.push(opened);
      // The SDK opens its session with the first write, which must not fall into a measurement.
      await opened.set('bench:connected', filled(1));
    };
    await Promise.all((isPerEndpoint ? endpoints.map((one) => [one]) : [endpoints]).map(open));
  }

  #connected(): readonly LoadClient[] {
    if (this.#clients.length === 0) throw new Error('received a request before connect');
    return this.#clients;
  }
}

const worker = new LoadWorker();
serveRequests((request: LoadRequest) => worker.handle(request));
