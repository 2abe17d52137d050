/** What the soak test and its application's process exchange. Points in time are Unix times. */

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
}

export type ClientName = 'SDK' | 'ioredis' | 'gRPC';

/** One client's failed calls with one kind of error. */
export interface Failures {
  readonly client: ClientName;
  readonly example: string;
  readonly firstMs: number;
  lastMs: number;
  count: number;
}

export interface Period {
  readonly calls: number;
  readonly failures: readonly Failures[];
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
