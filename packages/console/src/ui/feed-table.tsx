/** Shows a feed: its items, and the notes about items that are missing. */
import type { VNode } from 'preact';
import { counted, timeOfDay } from './format.js';
import { type Column, Table } from './parts.js';
import { FEED_ROWS_MAX, type Feed, type FeedRow } from './use-feed.js';

interface FeedTableProps<Item> {
  readonly label: string;
  readonly feed: Feed<Item>;
  readonly columns: readonly Column<Item>[];
}

export function feedStatus(
  { state, count }: Feed<unknown>,
  activity: string,
  noun: string,
): string {
  if (state === 'connecting') return 'Connecting…';
  if (state === 'stopped' && count === 0) return '';
  const shown = count > FEED_ROWS_MAX ? `, of which the latest ${FEED_ROWS_MAX} are shown` : '';
  return `${state === 'stopped' ? 'Stopped' : activity} · ${counted(count, noun)}${shown}`;
}

export function FeedTable<Item>({ label, feed, columns }: FeedTableProps<Item>): VNode | null {
  if (feed.state === 'stopped' && feed.rows.length === 0) return null;
  const all: Column<FeedRow<Item>>[] = [
    { title: 'Time', cell: ({ timeMs }) => <span class="muted">{timeOfDay(timeMs)}</span> },
    ...columns.map((column) => ({
      ...column,
      cell: ({ item }: FeedRow<Item>) => item && column.cell(item),
    })),
  ];
  return (
    <Table
      label={label}
      columns={all}
      rows={feed.rows}
      idOf={({ id }) => id}
      noteOf={({ note }) => note}
      empty={`No ${label.toLowerCase()} yet.`}
    />
  );
}
