import { useEffect, useState } from 'preact/hooks';
import { followEvents } from '../api/events.js';

/** An item of a feed, or a note that some are missing in its place. */
export interface FeedRow<Item> {
  readonly id: number;
  readonly timeMs: number;
  readonly item?: Item;
  readonly note?: string;
}

interface FeedWriter<Item> {
  /** The stream is in effect. */
  started(): void;
  add(item: Item): void;
  /** Counts items that the stream reported only as a number. */
  skip(count: number): void;
  note(text: string): void;
}

export interface FeedSource<Item> {
  open(signal: AbortSignal): Promise<Response>;
  onEvent(name: string, json: string, feed: FeedWriter<Item>): void;
}

export interface Feed<Item> {
  /** Newest first. */
  readonly rows: readonly FeedRow<Item>[];
  /** The number of items so far, including those that are not among `rows`. */
  readonly count: number;
  readonly state: 'stopped' | 'connecting' | 'connected';
  readonly error?: unknown;
}

export const FEED_ROWS_MAX = 200;
const RENDER_MS = 250;

/** Keeps the latest items of a stream of events. They stay when `source` becomes undefined. */
export function useFeed<Item>(source: FeedSource<Item> | undefined): Feed<Item> {
  const [feed, setFeed] = useState<Feed<Item>>({ rows: [], count: 0, state: 'stopped' });
  useEffect(() => {
    if (source === undefined) return undefined;
    const run = new AbortController();
    const rows: FeedRow<Item>[] = [];
    let [id, count, shownId] = [0, 0, 0];
    let state: Feed<Item>['state'] = 'connecting';
    const show = (error?: unknown): void => {
      shownId = id;
      setFeed({ rows: rows.toReversed(), count, state, error });
    };
    const enter = (next: typeof state, error?: unknown): void => {
      state = next;
      show(error);
    };
    const push = (row: Pick<FeedRow<Item>, 'item' | 'note'>): void => {
      if (rows.push({ ...row, id: ++id, timeMs: Date.now() }) > FEED_ROWS_MAX) rows.shift();
    };
    const writer: FeedWriter<Item> = {
      started: () => enter('connected'),
      add: (item) => {
        count += 1;
        push({ item });
      },
      skip: (skipped) => {
        count += skipped;
      },
      note: (note) => {
        if (rows.at(-1)?.note !== note) push({ note });
      },
    };
    const listener = {
      event: (name: string, json: string) => source.onEvent(name, json, writer),
      interrupted: () => {
        if (state === 'connected') writer.note('The connection was lost, so some may be missing.');
        enter('connecting');
      },
    };
    const timer = setInterval(() => shownId !== id && show(), RENDER_MS);
    show();
    followEvents(() => source.open(run.signal), listener, run.signal).catch((error: unknown) => {
      if (!run.signal.aborted) enter('stopped', error);
    });
    return () => {
      run.abort();
      clearInterval(timer);
      if (state !== 'stopped') enter('stopped');
    };
  }, [source]);
  return feed;
}
