/** Rows that the application loads into a near namespace, and that all its clients invalidate. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Namespace } from '@cashe/client';
import { DeleteRequest, KVService } from '@cashe/proto';
import type { Context } from './context.js';
import type { Call } from './load.js';
import type { ClientName } from './messages.js';
import { RowHistory } from './row-history.js';

const ttlMs = 120_000;
/** With few rows and slow queries, updates overlap loads even at a low rate. */
const rowCount = 30;
const queryMsMax = 200;
const readsPerRequest = 3;

const pickRow = (): string => String(Math.floor(rowCount ** Math.random()));

export class NearRows {
  readonly history: RowHistory = new RowHistory();
  readonly #context: Context;
  readonly #rows: Namespace<number>;

  constructor(context: Context) {
    this.#context = context;
    this.#rows = context.sdk.namespace<number>('row', { ttlMs, near: true });
  }

  calls(): Call[] {
    const { redis, grpc } = this.#context;
    const update = (client: ClientName, invalidate: (id: string) => Promise<unknown>): Call => ({
      client,
      name: 'row update',
      weight: 50,
      run: () => {
        const id = pickRow();
        return this.history.update(id, () => invalidate(id));
      },
    });
    return [
      { client: 'SDK', name: 'near request', weight: 400, run: () => this.#request() },
      update('SDK', (id) => this.#rows.invalidateTag(id)),
      update('ioredis', (id) => redis.call('DEL', `row:${id}`)),
      update('gRPC', (id) =>
        grpc.call(KVService.delete, DeleteRequest.create({ key: `row:${id}` })),
      ),
    ];
  }

  /** Without local hits, the run would have shown nothing about the near cache. */
  async audit(): Promise<void> {
    for (let read = 0; read < 3; read++) await this.#read('1');
    this.#context.expect(this.#rows.stats().localHits > 0, 'no row was served from memory');
  }

  #request(): Promise<void> {
    const { sdk, expect } = this.#context;
    const ids = Array.from({ length: readsPerRequest }, pickRow);
    const versionsMin = ids.map((id) => this.history.versionMinOf(id));
    return sdk.scope(async () => {
      for (const [at, id] of ids.entries()) {
        const version = await this.#read(id);
        expect(version >= versionsMin[at]!, 'SDK read a row that had been invalidated');
      }
    });
  }

  #read(id: string): Promise<number> {
    const query = (): Promise<number> => sleep(randomInt(queryMsMax), this.history.versionOf(id));
    return this.#rows.getOrSet(id, query, { tags: [id] });
  }
}
