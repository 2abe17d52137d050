/**
 * The child of CallerProcess: one SDK client that runs a measured load and an optional background
 * load.
 */
import { type Cashe, connect } from '@cashe/client';
import { filled } from '../load/filled.js';
import { type LoadResult, runLoad } from '../load/load.js';
import type { CallerRequest, MeasuredCalls, SteadyResult } from './messages.js';
import { SteadyCaller } from './steady-calls.js';

const keyCount = 10_000;
const fillBatch = 500;
const callTimeoutMs = 30_000;

class CallerWorker {
  readonly #keys: readonly string[] = Array.from({ length: keyCount }, (_, i) => `caller:${i}`);
  #cashe: Cashe<'bytes'> | undefined;
  #steady: SteadyCaller | undefined;
  #filledBytes = -1;

  async handle(request: CallerRequest): Promise<LoadResult | SteadyResult | undefined> {
    switch (request.kind) {
      case 'connect': {
        const { endpoints } = request;
        this.#cashe = await connect({ endpoints, values: 'bytes', timeoutMs: callTimeoutMs });
        return undefined;
      }
      case 'measure':
        return this.#measure(this.#connected(), request);
      case 'steady':
        this.#steady = new SteadyCaller(this.#connected(), request);
        return undefined;
      case 'endSteady':
        return this.#steady?.end();
    }
  }

  async #measure(cashe: Cashe<'bytes'>, { op, ...calls }: MeasuredCalls): Promise<LoadResult> {
    const value = filled(calls.valueBytes);
    if (this.#filledBytes !== value.length) await this.#fill(cashe, value);
    return runLoad({ ...calls, keys: this.#keys }, (key) =>
      op === 'set' ? cashe.set(key, value) : cashe.get(key),
    );
  }

  async #fill(cashe: Cashe<'bytes'>, value: Uint8Array): Promise<void> {
    for (let at = 0; at < this.#keys.length; at += fillBatch) {
      await cashe.setMany(this.#keys.slice(at, at + fillBatch).map((key) => [key, value] as const));
    }
    this.#filledBytes = value.length;
  }

  #connected(): Cashe<'bytes'> {
    if (this.#cashe === undefined) throw new Error('received a request before connect');
    return this.#cashe;
  }
}

const worker = new CallerWorker();
process.on('message', ({ id, request }: { id: number; request: CallerRequest }) => {
  worker.handle(request).then(
    (value) => process.send?.({ id, value }),
    (error: unknown) => process.send?.({ id, error: String(error) }),
  );
});
process.once('disconnect', () => process.exit());
