/** Turns a case into the operation that its callers repeat, and checks every result. */
import { type Calls, countOf, type GroupJob, type KeyCalls } from './calls.js';
import type { Case } from './cases.js';

export interface Job {
  /** The keys that the callers take in turn. */
  readonly keys: readonly string[];
  op(key: string, caller: number): Promise<unknown>;
  /** Writes the data that `op` reads. */
  fill?(): Promise<unknown>;
  /** Starts what must exist only during a run, and returns the function that ends it. */
  begin?(): Promise<() => unknown>;
}

const KEYS_MAX = 1_000;
const DATA_BYTES_MAX = 20e6;
const FILLERS = 20;
const WRITE_BEFORE: Partial<Record<GroupJob, GroupJob>> = {
  'get-many': 'set-many',
  'hash-get': 'hash-set',
  'set-contains': 'set-add',
  'sorted-range': 'sorted-add',
  'stream-range': 'stream-add',
};

function numbered(prefix: string, length: number): string[] {
  return Array.from({ length }, (_, index) => `${prefix}${index}`);
}

/** All keys of the job begin with `prefix`. */
export function jobOf(calls: Calls, one: Case, prefix: string): Job {
  const { job, size, valueBytes } = one;
  const value = Buffer.alloc(valueBytes, 'v');
  const keys = numbered(
    prefix,
    job === 'scan' ? size : Math.min(KEYS_MAX, DATA_BYTES_MAX / valueBytes),
  );
  const fill = async (): Promise<void> => {
    for (let at = 0; at < keys.length; at += FILLERS) {
      await Promise.all(keys.slice(at, at + FILLERS).map((key) => calls.set(key, value)));
    }
  };
  const isValue = (found: Uint8Array | undefined): boolean =>
    found?.length === valueBytes && found[valueBytes - 1] === value[0];
  const checkCount = (count: number): void => {
    if (count !== size) throw new Error(`${one.name} got ${count} of ${size} correct results`);
  };
  switch (job) {
    case 'set':
      return { keys, op: (key) => calls.set(key, value) };
    case 'get': {
      const check = (found: Awaited<ReturnType<KeyCalls['get']>>): void =>
        checkCount(Number(isValue(found && 'value' in found ? found.value : found)));
      return { keys, fill, op: (key) => calls.get(key).then(check) };
    }
    case 'scan':
      return { keys, fill, op: async () => checkCount(countOf(await calls.scan(prefix), isValue)) };
    case 'lock':
      return { keys, op: async (_, caller) => (await calls.lock(`${prefix}${caller}`))() };
    case 'watch':
      return watchJob(calls, prefix, value);
    default: {
      const { groups } = calls;
      if (groups === undefined) throw new Error(`this client has no ${job}`);
      const groupOf = (key: string) => {
        const names = numbered(`${key}:`, size);
        return { key, names, members: names.map((name) => Buffer.from(name)), value };
      };
      const own = numbered(prefix, one.callers).map((name) => groupOf(`{${name}}`));
      const write = WRITE_BEFORE[job];
      return {
        keys,
        fill: async () => write && Promise.all(own.map(groups[write])),
        op: async (_, caller) => checkCount(await groups[job](own[caller]!)),
      };
    }
  }
}

/** Each caller sets its key, and waits for both the response and the watch's event. */
function watchJob(calls: KeyCalls, prefix: string, value: Buffer): Job {
  const waiters = new Map<string, () => void>();
  return {
    keys: [prefix],
    begin: () => calls.watch(prefix, (key) => waiters.get(key)?.()),
    op: (_, caller) => {
      const key = `${prefix}${caller}`;
      const event = new Promise<void>((resolve) => waiters.set(key, resolve));
      return Promise.all([event, calls.set(key, value)]);
    },
  };
}
