/** What the jobs need from a client. Each client implements it as its users would. */

export type Bytes = Uint8Array | undefined;

export interface KeyCalls {
  set(key: string, value: Buffer): Promise<unknown>;
  /** A response is returned as it is, because a second promise would add to the peak memory. */
  get(key: string): Promise<Bytes | { readonly value: Bytes }>;
  /** Returns the values of all keys with the prefix. */
  scan(prefix: string): Promise<readonly Bytes[]>;
  /** Acquires a free lock, and returns the function that releases it. */
  lock(key: string): Promise<() => Promise<unknown>>;
  /** Resolves once no change can be missed, with the function that ends the watch. */
  watch(prefix: string, onSet: (key: string) => void): Promise<() => unknown>;
}

/** A key and the names of its elements, as text and as bytes, so that no call has to convert. */
export interface Group {
  readonly key: string;
  readonly names: readonly string[];
  readonly members: readonly Buffer[];
  readonly value: Buffer;
}

export const GROUP_JOBS = [
  'set-many',
  'get-many',
  'transaction',
  'hash-set',
  'hash-get',
  'list-push-pop',
  'set-add',
  'set-contains',
  'sorted-add',
  'sorted-range',
  'stream-add',
  'stream-range',
] as const;
export type GroupJob = (typeof GROUP_JOBS)[number];

/** Each returns its number of correct results, or of elements if its response has no count. */
export type GroupCalls = Readonly<Record<GroupJob, (group: Group) => Promise<number>>>;

export interface Calls extends KeyCalls {
  /** Absent for etcd. */
  readonly groups?: GroupCalls;
}

export const TIMEOUT_MS = 60_000;
export const LOCK_TTL_MS = 60_000;

export function countOf<T>(items: readonly T[], isRight: (item: T, at: number) => boolean): number {
  return items.reduce((count, item, at) => (isRight(item, at) ? count + 1 : count), 0);
}
