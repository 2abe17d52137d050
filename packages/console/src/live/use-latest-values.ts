/** The stream of changes has no values, so those of the keys on display are read afterwards. */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { bytesOf, Database, itemsOf } from '../api/execute.js';
import { type Description, describeAll } from '../api/keys.js';
import type { Bytes } from '../ui/bytes.js';
import type { FeedRow } from '../ui/use-feed.js';

export interface Change {
  readonly kind: string;
  readonly database: number;
  readonly key: Bytes;
}

export interface LatestValue extends Description {
  /** Only of a short string. */
  readonly value: Bytes | undefined;
}

const READ_MS = 500;
const READ_KEYS_MAX = 25;
const VALUE_BYTES_MAX = 4_096;

/** Returns a lookup that has a result only for each key's latest change. */
export function useLatestValues(
  api: Api,
  rows: readonly FeedRow<Change>[],
): (change: Change) => LatestValue | undefined {
  const [values] = useState(() => new WeakMap<Change, LatestValue | undefined>());
  const [, setReadCount] = useState(0);
  const latest = useRef(new Set<Change>());
  latest.current = useMemo(() => latestChanges(rows), [rows]);
  useEffect(() => {
    const run = new AbortController();
    const { signal } = run;
    const readAll = async (): Promise<void> => {
      while (!signal.aborted) {
        await new Promise((resolve) => setTimeout(resolve, READ_MS));
        const unread = [...latest.current].filter((change) => !values.has(change));
        if (unread.length === 0 || document.hidden) continue;
        const db = new Database(api, unread[0]!.database);
        const changes = unread.filter((one) => one.database === db.index).slice(0, READ_KEYS_MAX);
        const keys = changes.map(({ key }) => key);
        // A failure leaves the cells empty. The page reports the trouble of the cluster elsewhere.
        const found = await readValues(db, keys, signal).catch(() => []);
        for (const [at, change] of changes.entries()) values.set(change, found[at]);
        setReadCount((count) => count + 1);
      }
    };
    void readAll();
    return () => run.abort();
  }, [api, values]);
  return (change) => (latest.current.has(change) ? values.get(change) : undefined);
}

/** The newest change of each key, if the key still existed after it. */
function latestChanges(rows: readonly FeedRow<Change>[]): Set<Change> {
  const byKey = new Map<string, Change>();
  for (const { item } of rows) {
    const id = `${item?.database} ${item?.key}`;
    if (item !== undefined && item.kind !== 'flush' && !byKey.has(id)) byKey.set(id, item);
  }
  return new Set([...byKey.values()].filter(({ kind }) => kind === 'set' || kind === 'touch'));
}

async function readValues(
  db: Database,
  keys: readonly Bytes[],
  signal: AbortSignal,
): Promise<(LatestValue | undefined)[]> {
  const described = await describeAll(db, keys, signal);
  const short = keys.filter((key) => {
    const description = described.get(key);
    return description?.type === 'string' && description.bytes <= VALUE_BYTES_MAX;
  });
  const values = short.length > 0 ? itemsOf(await db.read(['MGET', ...short], signal)) : [];
  return keys.map((key) => {
    const [description, value = null] = [described.get(key), values[short.indexOf(key)]];
    return description && { ...description, value: value === null ? undefined : bytesOf(value) };
  });
}
