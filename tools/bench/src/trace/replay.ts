/** Replays keys as read-through requests: a get, followed by a set on a miss. */

/** The subset of the SDK client that a replay needs. */
export interface ReplayClient {
  /** Resolves to undefined on a miss. */
  get(key: string): Promise<unknown>;
  set(key: string, value: Uint8Array): Promise<unknown>;
}

interface ReplayOptions {
  /** Number of concurrent requests. With 1, the trace's order is preserved exactly. */
  readonly callers: number;
  /** Written on every miss. */
  readonly value: Uint8Array;
  /** Called before each request. */
  readonly onRequest?: (key: string, counts: ReplayCounts) => void;
}

export interface ReplayCounts {
  readonly requests: number;
  readonly hits: number;
}

/** Rejects on the first failed call and stops reading keys. */
export async function replay(
  client: ReplayClient,
  keys: AsyncIterable<string> | Iterable<string>,
  { callers, value, onRequest }: ReplayOptions,
): Promise<ReplayCounts> {
  const counts = { requests: 0, hits: 0 };
  const source = asyncKeys(keys);
  const caller = async (): Promise<void> => {
    for (let next = await source.next(); next.done !== true; next = await source.next()) {
      const key = next.value;
      onRequest?.(key, counts);
      counts.requests += 1;
      if ((await client.get(key)) !== undefined) counts.hits += 1;
      else await client.set(key, value);
    }
  };
  try {
    await Promise.all(Array.from({ length: callers }, caller));
  } finally {
    // Close the key source, so that the other callers stop after an error.
    await source.return();
  }
  return counts;
}

/** Wraps the keys in an async generator, which safely queues concurrent `next()` calls. */
async function* asyncKeys(
  keys: AsyncIterable<string> | Iterable<string>,
): AsyncGenerator<string, void> {
  yield* keys;
}

/** Yields at most `limit` keys. */
export async function* limited(
  keys: AsyncIterable<string>,
  limit: number,
): AsyncGenerator<string, void> {
  let count = 0;
  if (limit === 0) return;
  for await (const key of keys) {
    yield key;
    count += 1;
    if (count === limit) return;
  }
}
