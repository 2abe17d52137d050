/** Shows the latest changes of keys, in all databases and by any client. */
import { sizeText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { FeedTable, feedStatus } from '../ui/feed-table.js';
import { DatabaseSelect, TextField } from '../ui/fields.js';
import { Badge, Card, Clipped, Failure, KeyLink, onFields, TypeBadge } from '../ui/parts.js';
import { globOf } from '../ui/patterns.js';
import { type FeedSource, useFeed } from '../ui/use-feed.js';
import { type Change, type LatestValue, useLatestValues } from './use-latest-values.js';

interface Batch {
  readonly hasGap: boolean;
  readonly skipped: number;
  readonly changes: readonly Change[];
}

const GAP = 'Some changes may be missing here, for example because a leader changed.';
const PREVIEW_BYTES = 80;
const eventNames: Readonly<Record<string, string>> = {
  set: 'write',
  touch: 'TTL',
  expireFields: 'field expiry',
};
const tones: Readonly<Record<string, 'good' | 'info' | 'bad'>> = {
  set: 'good',
  touch: 'info',
  flush: 'bad',
};

function changesOf(api: Api, database: string, typed: string): FeedSource<Change> {
  const body = {
    database: database === '' ? undefined : Number(database),
    match: typed === '' ? [] : [globOf(typed)],
  };
  return {
    open: (signal) => api.send('./api/changes', { method: 'POST', body, signal, isRead: true }),
    onEvent: (name, json, feed) => {
      if (name === 'started') return feed.started();
      const { hasGap, skipped, changes }: Batch = JSON.parse(json);
      feed.skip(skipped);
      for (const change of changes) feed.add(change);
      if (hasGap) feed.note(GAP);
    },
  };
}

export function WatchCard({ api }: { api: Api }): VNode {
  const [source, setSource] = useState<FeedSource<Change> | undefined>(undefined);
  const feed = useFeed(source);
  const latest = useLatestValues(api, feed.rows);
  const isWatching = feed.state !== 'stopped';
  const toggle = onFields((field) =>
    setSource(isWatching ? undefined : changesOf(api, field('db'), field('prefix'))),
  );
  return (
    <Card title="Watch" note={feedStatus(feed, 'Watching', 'change')}>
      <form class="row fields" onSubmit={toggle}>
        <DatabaseSelect offersAll isDisabled={isWatching} />
        <TextField
          label="Prefix or pattern"
          name="prefix"
          placeholder="All keys"
          readOnly={isWatching}
        />
        <button type="submit" class={isWatching ? '' : 'primary'}>
          {isWatching ? 'Stop' : 'Watch'}
        </button>
      </form>
      <Failure error={feed.error} />
      <FeedTable
        label="Changes"
        feed={feed}
        columns={[
          {
            title: 'Event',
            cell: ({ kind }) => (
              <Badge tone={tones[kind] ?? 'warn'}>{eventNames[kind] ?? kind}</Badge>
            ),
          },
          { title: 'Database', cell: ({ database }) => <span class="muted">db {database}</span> },
          {
            title: 'Key',
            class: 'half',
            cell: ({ kind, database, key }) =>
              kind === 'flush' ? 'All keys' : <KeyLink db={database} name={key} />,
          },
          { title: 'Latest value', class: 'half', cell: (change) => valueCell(latest(change)) },
        ]}
      />
    </Card>
  );
}

function valueCell(latest: LatestValue | undefined): VNode | undefined {
  if (latest === undefined) return undefined;
  if (latest.value !== undefined) return <Clipped bytes={latest.value} bytesMax={PREVIEW_BYTES} />;
  return (
    <>
      <TypeBadge type={latest.type} /> <span class="muted">{sizeText(latest.bytes)}</span>
    </>
  );
}
