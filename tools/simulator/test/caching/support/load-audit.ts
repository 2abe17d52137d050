// Makes calls of getOrSet and getOrSetMany on a model database, and judges each by what its caller
// and the database can see. It knows nothing of how the SDK shares loads.
import { CasheError, type GetOrSetOptions } from '@cashe/client';
import type { Deployment } from './deployment.js';
import type { Instance } from './instance.js';
import type { Invalidate } from './invalidations.js';

/** Timers round to whole milliseconds, and the SDK checks its requests' deadlines periodically. */
const EARLY_MS = 2;
const LATE_MS = 150;
/** After a fault, a client may need this long to reconnect, and an abandoned lock to expire. */
const RECOVERY_MS = 2_500;
/** A query never counts as hung before this. */
const SHARED_MS_MIN = 1_000;
/** The time that a query has under the cluster lock, unless its call has `loadTimeoutMs`. */
const LOCKED_MS = 60_000;

export interface CallPlan {
  readonly instance: Instance;
  /** Several keys make a `getOrSetMany`. */
  readonly ids: readonly string[];
  /** Infinity for a query that hangs. */
  readonly queryMs: number;
  readonly outcome?: 'rows' | 'nothing' | 'error';
  /** The signal ends both the call and its query. */
  readonly cancel?: AbortController | undefined;
  readonly near?: boolean;
  readonly hasLateTags?: boolean;
  readonly options: GetOrSetOptions & { readonly timeoutMs: number };
}

interface Period {
  readonly beganMs: number;
  endedMs: number;
}

interface Call extends CallPlan {
  readonly beganMs: number;
  readonly limitMs: number;
}

interface Query extends Period {
  readonly call: Call;
  readonly ids: readonly string[];
  error?: Error;
}

export class LoadAudit {
  readonly violations: string[] = [];
  readonly queries: Query[] = [];
  readonly counts = { values: 0, failures: 0 };
  readonly #deployment: Deployment;
  readonly #versions = new Map<string, number>();
  /** The versions whose invalidation has been acknowledged. */
  readonly #floors = new Map<string, number>();
  readonly #faults: Period[] = [];

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
  }

  get #nowMs(): number {
    return this.#deployment.simulation.time.nowMs;
  }

  async update({ cashe }: Instance, id: string, invalidate: Invalidate): Promise<void> {
    const version = (this.#versions.get(id) ?? 0) + 1;
    this.#versions.set(id, version);
    await invalidate(cashe, `row:${id}`);
    this.#floors.set(id, Math.max(version, this.#floors.get(id) ?? 0));
  }

  /** Calls that do not fail open may find the cluster unavailable during `run`. */
  async duringFault(run: () => unknown): Promise<void> {
    const fault = { beganMs: this.#nowMs, endedMs: Infinity };
    this.#faults.push(fault);
    await run();
    fault.endedMs = this.#nowMs + RECOVERY_MS;
  }

  async call(plan: CallPlan): Promise<void> {
    const { loadTimeoutMs, timeoutMs } = plan.options;
    const call = { ...plan, beganMs: this.#nowMs, limitMs: loadTimeoutMs ?? timeoutMs };
    const floors = plan.ids.map((id) => this.#floors.get(id) ?? 0);
    try {
      const versions = await this.#send(call);
      this.counts.values += 1;
      for (const [at, id] of plan.ids.entries())
        this.#checkValue(call, id, versions[at], floors[at]!);
    } catch (error) {
      this.counts.failures += 1;
      if (!this.#mayFail(call, error)) this.#report(call, `failed with ${error}`);
    }
    if (this.#nowMs > call.beganMs + timeoutMs + (loadTimeoutMs ?? 0) + LATE_MS) {
      this.#report(call, 'outlasted its deadline');
    }
  }

  async #send(call: Call): Promise<(number | undefined)[]> {
    const { cancel, hasLateTags, ids, instance, near } = call;
    const rows = instance.cashe.namespace<number>('row', { near, ttlMs: 60_000 });
    const { lock, ...shared } = { ...call.options, signal: cancel?.signal };
    const late = hasLateTags && { tagsOfValue: (_: number, id: string) => [id] };
    if (ids.length > 1) {
      const options = { ...shared, ...(late || { tagsOf: (id: string) => [id] }) };
      return rows.getOrSetMany(ids, (missing) => this.#query(call, missing), options);
    }
    const load = async (id: string) => (await this.#query(call, ids)).get(id);
    return [await rows.getOrSet(ids[0]!, load, { ...shared, lock, ...(late || { tags: ids }) })];
  }

  async #query(call: Call, ids: readonly string[]): Promise<Map<string, number>> {
    const { cancel, instance, outcome, queryMs } = call;
    if (this.queries.some((one) => one.call === call)) this.#report(call, 'ran its loader again');
    if (ids.some((id) => !call.ids.includes(id))) this.#report(call, `had to load ${ids}`);
    const query: Query = { call, ids, beganMs: this.#nowMs, endedMs: Infinity };
    this.queries.push(query);
    const rows = new Map(ids.map((id) => [id, this.#versions.get(id) ?? 0]));
    await new Promise((resolve) => {
      if (cancel?.signal.aborted) resolve(undefined);
      cancel?.signal.addEventListener('abort', resolve);
      if (queryMs !== Infinity) void instance.sleep(queryMs).then(resolve);
    });
    query.endedMs = this.#nowMs;
    // As with a database's driver, nothing about this error says that a signal caused it.
    if (cancel?.signal.aborted) throw new Error('the query was cancelled');
    if (outcome !== 'error') return outcome === 'nothing' ? new Map() : rows;
    query.error = new Error('the query failed');
    throw query.error;
  }

  #checkValue(call: Call, id: string, version: number | undefined, floor: number): void {
    const foundNothing = (query: Query) =>
      query.call.outcome === 'nothing' && query.ids.includes(id);
    if (version === undefined ? this.#queriesDuring(call).some(foundNothing) : version >= floor)
      return;
    this.#report(call, `got ${version} for ${id}, which was ${floor}`);
  }

  #mayFail(call: Call, error: unknown): boolean {
    if (call.cancel?.signal.aborted) return true;
    const queries = this.#queriesDuring(call);
    if (!(error instanceof CasheError)) return queries.some((query) => query.error === error);
    const { failOpen, timeoutMs } = call.options;
    const elapsedMs = this.#nowMs - call.beganMs + EARLY_MS;
    if (!failOpen && this.#faults.some(({ endedMs }) => endedMs >= call.beganMs)) {
      if (error.code === 'UNAVAILABLE') return true;
      return error.code === 'DEADLINE_EXCEEDED' && elapsedMs >= Math.min(timeoutMs, call.limitMs);
    }
    if (error.code !== 'DEADLINE_EXCEEDED' || elapsedMs < call.limitMs) return false;
    // Only a slow query explains a timeout, and not one that had timed out before this call began.
    return queries.some(({ beganMs, call: { instance, limitMs, options, queryMs } }) => {
      // A call without the lock may share a load of its process that waits for the lock.
      const isShared = instance === call.instance || options.lock !== undefined;
      const sharedMs =
        options.lock && !options.loadTimeoutMs ? LOCKED_MS : Math.max(limitMs, SHARED_MS_MIN);
      return isShared && queryMs > call.limitMs / 4 && beganMs + sharedMs >= call.beganMs;
    });
  }

  /** A load lasts a little longer than its query, and calls may join it until then. */
  #queriesDuring({ beganMs, ids }: Call): Query[] {
    return this.queries.filter(
      (query) => query.endedMs + LATE_MS >= beganMs && query.ids.some((id) => ids.includes(id)),
    );
  }

  #report(call: Call, problem: string): void {
    const queries = this.#queriesDuring(call).map(describeQuery);
    const summary = `at ${this.#nowMs.toFixed(1)} a call ${problem}: ${describeCall(call)}`;
    this.violations.push([summary, ...queries].join('\n  '));
  }
}

export function describeQuery({ beganMs, call, endedMs, ids }: Query): string {
  const time = `from ${beganMs.toFixed(1)} to ${endedMs.toFixed(1)}`;
  return `query of ${ids} ${time} by ${describeCall(call)}`;
}

function describeCall({ cancel, instance, options, ...plan }: Call): string {
  const facts = Object.entries({ ...plan, ...options, isCancelled: cancel?.signal.aborted })
    .filter(([, value]) => value)
    .map(([name, value]) => `${name}=${typeof value === 'number' ? Math.round(value) : value}`);
  return [instance.name, ...facts].join(' ');
}
