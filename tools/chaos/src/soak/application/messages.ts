/** What the soak test and its application's process exchange. Points in time are Unix times. */

/** Each node's `cache.max_bytes`. */
export const cacheBytes: number = 128 * 2 ** 20;

export interface Target {
  readonly endpoints: readonly string[];
  readonly redisPorts: readonly number[];
  readonly clusterPorts: readonly number[];
  readonly certs: string;
}

export interface ApplicationOptions extends Target {
  readonly checkout: string | undefined;
  readonly libraries: string;
  readonly hasClusterPort: boolean;
  /** Gives the SDK's calls the deadline of the gRPC client's, for a slow machine. */
  readonly hasLongDeadlines: boolean;
}

export type ClientName = 'SDK' | 'ioredis' | 'gRPC';

/** One client's failed calls with one kind of error. */
export interface Failures {
  readonly client: ClientName;
  readonly example: string;
  /** The calls had no deadline, and succeeded too late. */
  readonly isBacklog: boolean;
  readonly firstMs: number;
  lastMs: number;
  count: number;
}

export interface Period {
  readonly calls: number;
  readonly failures: readonly Failures[];
  /** When the last slow call without a deadline ended, or 0. */
  readonly drainedMs: number;
  /** Of the reads of keys that only an eviction could have removed. */
  readonly hits: number;
  readonly misses: number;
  /** From when a call was due until it succeeded or failed. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The median and the maximum of each kind of call. */
  readonly byCall: Readonly<Record<string, readonly [p50Ms: number, maxMs: number]>>;
}

export interface Progress {
  readonly lastFailureMs: number;
  /** Every call that was due before this time has ended. */
  readonly settledUntilMs: number;
}

export interface Audit {
  readonly writes: number;
  readonly violations: readonly string[];
}

export interface ApplicationCalls {
  fillCache(): Promise<void>;
  /** Successful calls per second, if each new call waits for an earlier one. */
  measureCapacity(): Promise<number>;
  setRate(perSecond: number): void;
  startWorkers(): Promise<void>;
  stopWorkers(): Promise<void>;
  progress(): Progress;
  /** Returns what happened since the last call. */
  endPeriod(): Period;
  /** Ends the load, waits until the queues are empty, and checks all counts. */
  audit(): Promise<Audit>;
}
