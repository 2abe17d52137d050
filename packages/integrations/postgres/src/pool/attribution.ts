/**
 * Decides which loads a query belongs to. Usually that is the load in whose context it runs.
 *
 * Prisma 7, however, holds back `findUnique` calls and the queries of transactions until the next
 * tick, merges some, and sends all of them in the context of the first caller. So its queries count
 * for every running load, unless `followPrisma` has seen who asked for them.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import type { DataSource, TrackedLoad } from '@cashe/client';
import type { ReadOnlyRoutines } from '../analysis/routines.js';
import type { StatementKind } from '../analysis/statements.js';

interface PrismaRequest {
  readonly transaction?: unknown;
}

/** The part of Prisma's client that holds requests back. It is not a public API. */
interface PrismaBatcher {
  batchBy(request: PrismaRequest): string | undefined;
  singleLoader(request: PrismaRequest): unknown;
  batchLoader(requests: PrismaRequest[]): unknown;
}

/** Prisma 7's client sets this global when it is loaded, and without it no query is in doubt. */
const hasPrisma = (): boolean => Reflect.get(globalThis, 'NODE_CLIENT') === true;

/** A query is cleared only if it lacks an option that @prisma/adapter-pg always passes. */
function mayComeFromPrisma(config: object): boolean {
  return hasPrisma() && 'rowMode' in config && 'types' in config && 'values' in config;
}

export class Attribution {
  readonly #source: () => DataSource | undefined;
  readonly #requesters = new AsyncLocalStorage<readonly TrackedLoad[] | undefined>();
  #followsPrisma = false;
  #hasWarned = false;

  constructor(source: () => DataSource | undefined) {
    this.#source = source;
  }

  currentLoad(): TrackedLoad | undefined {
    const load = this.#source()?.currentLoad();
    return load?.isRunning ? load : undefined;
  }

  /** A handler may respond without waiting for its write, which then reaches the pool later. */
  reportIfLateWrite(
    text: string,
    kinds: readonly StatementKind[],
    routines: ReadOnlyRoutines | undefined,
  ): void {
    if (!kinds.some((kind) => kind === 'write' || kind === 'call')) return;
    const load = this.#source()?.currentLoad();
    if (load?.isRunning !== false) return;
    if (kinds.includes('write') || (routines?.mayCallWriter(text) ?? true)) load.writesLate?.();
  }

  runningLoads(): readonly TrackedLoad[] {
    return this.#source()?.runningLoads() ?? [];
  }

  /** The loads for which the calling code asks for a connection. */
  connectingLoads(): readonly TrackedLoad[] {
    const own = this.currentLoad();
    return this.#requesters.getStore() ?? (own ? [own] : []);
  }

  /** Also those whose requests Prisma may have merged with the caller's. */
  possibleRequesters(): readonly TrackedLoad[] {
    return hasPrisma() && !this.#followsPrisma ? this.runningLoads() : this.connectingLoads();
  }

  /** Otherwise `loadsOf` may include loads that do not wait for the query. */
  isExact(config: object): boolean {
    return !mayComeFromPrisma(config) || this.#requesters.getStore() !== undefined;
  }

  loadsOf(
    config: object,
    kinds: readonly StatementKind[],
    isInTransaction: boolean,
  ): readonly TrackedLoad[] {
    const own = this.currentLoad();
    const isPrisma = mayComeFromPrisma(config);
    const requesters = isPrisma ? this.#requesters.getStore() : undefined;
    if (requesters !== undefined) return requesters;
    if (!isPrisma || (!isInTransaction && kinds[0] === 'write')) return own ? [own] : [];
    const running = this.runningLoads();
    if (kinds[0] === 'read' && running.some((load) => load !== own)) this.#warn();
    return running;
  }

  /** Returns false if this version of Prisma is built differently. */
  followPrisma(prisma: object): boolean {
    const { _requestHandler } = prisma as {
      _requestHandler?: { dataloader?: { options?: Partial<PrismaBatcher> } };
    };
    const batcher = _requestHandler?.dataloader?.options ?? {};
    const { batchBy, singleLoader, batchLoader } = batcher;
    if (!batchBy || !singleLoader || !batchLoader) return false;
    const loadOf = new WeakMap<PrismaRequest, TrackedLoad | undefined>();
    const names = new WeakMap<TrackedLoad, string>();
    const loadsOf = (requests: PrismaRequest[]): TrackedLoad[] | undefined =>
      requests.every((one) => loadOf.has(one))
        ? [...new Set(requests.flatMap((one) => loadOf.get(one) ?? []))]
        : undefined;
    batcher.batchBy = (request) => {
      const [load, batch] = [this.currentLoad(), batchBy(request)];
      loadOf.set(request, load);
      if (!load || !batch || request.transaction) return batch;
      // A query that is merged across loads would make each depend on the others' rows.
      if (!names.has(load)) names.set(load, randomUUID());
      return `${batch} ${names.get(load)}`;
    };
    batcher.singleLoader = (one) => this.#requesters.run(loadsOf([one]), singleLoader, one);
    batcher.batchLoader = (all) => this.#requesters.run(loadsOf(all), batchLoader, all);
    this.#followsPrisma = true;
    return true;
  }

  #warn(): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    process.emitWarning(
      "Prisma's queries count for all cached functions that run at the same time. That is safe, " +
        'but it costs hits: call trackPrisma(pool, prisma) from @cashe/postgres.',
      { code: 'CASHE_POSTGRES_PRISMA' },
    );
  }
}
