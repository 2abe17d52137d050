/** Shows the latest changes of the keys with a prefix. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { type Change, watchPrefix } from '../api/watch.js';
import { bytesOfBase64 } from '../ui/bytes.js';
import { counted, timeOfDay } from '../ui/format.js';
import {
  Badge,
  Card,
  type Column,
  Failure,
  onFields,
  Stored,
  Table,
  TypeBadge,
} from '../ui/parts.js';

interface Row extends Change {
  readonly number: number;
  readonly timeMs: number;
}

const ROWS_MAX = 100;
const RENDER_MS = 250;
/** A multiple of 4, so that the shortened base64 stays valid. */
const PREVIEW_CHARACTERS = 88;

const columns: readonly Column<Row>[] = [
  { title: 'Time', cell: ({ timeMs }) => <span class="muted">{timeOfDay(timeMs)}</span> },
  {
    title: 'Event',
    cell: ({ kind }) => <Badge tone={kind === 'set' ? 'good' : 'warn'}>{kind}</Badge>,
  },
  {
    title: 'Key',
    cell: ({ key }) => (key === undefined ? 'Some changes were missed.' : <Stored text={key} />),
  },
  {
    title: 'Value',
    class: 'wide',
    cell: ({ type, value = '' }) =>
      type ? <TypeBadge type={type} /> : <Stored text={previewOf(value)} />,
  },
  { title: 'Revision', class: 'number', cell: ({ revision }) => revision },
];

function previewOf(base64: string): string {
  const text = new TextDecoder().decode(bytesOfBase64(base64.slice(0, PREVIEW_CHARACTERS)));
  return base64.length > PREVIEW_CHARACTERS ? `${text}…` : text;
}

export function WatchCard({ api }: { api: Api }): VNode {
  const [prefix, setPrefix] = useState<string | undefined>(undefined);
  const [rows, setRows] = useState<readonly Row[]>([]);
  const [isConnected, setConnected] = useState(false);
  const [error, setError] = useState<unknown>(undefined);
  useEffect(() => {
    if (prefix === undefined) return undefined;
    const watch = new AbortController();
    const latest: Row[] = [];
    let number = 0;
    const changed = (change: Change): void => {
      latest.unshift({ ...change, number: ++number, timeMs: Date.now() });
      latest.length = Math.min(latest.length, ROWS_MAX);
    };
    setRows([]);
    setError(undefined);
    setConnected(false);
    const show = (): void => setRows((before) => (before[0] === latest[0] ? before : [...latest]));
    const timer = setInterval(show, RENDER_MS);
    watchPrefix(api, prefix, { changed, connected: setConnected }, watch.signal).catch(
      (failure) => {
        setError(failure);
        setPrefix(undefined);
      },
    );
    return () => {
      watch.abort();
      clearInterval(timer);
    };
  }, [api, prefix]);
  const isWatching = prefix !== undefined;
  const state = isConnected
    ? `Watching · ${counted(rows[0]?.number ?? 0, 'change')}`
    : 'Connecting…';
  return (
    <Card title="Watch" note={isWatching ? state : ''}>
      <form
        class="row fields"
        onSubmit={onFields((field) => setPrefix(isWatching ? undefined : field('prefix')))}
      >
        <label class="grow">
          Prefix
          <input name="prefix" placeholder="All keys" readOnly={isWatching} autocomplete="off" />
        </label>
        <button type="submit" class={isWatching ? '' : 'primary'}>
          {isWatching ? 'Stop' : 'Watch'}
        </button>
      </form>
      <Failure error={error} />
      {(isWatching || rows.length > 0) && (
        <Table label="Changes" columns={columns} rows={rows} empty="No changes yet." />
      )}
    </Card>
  );
}
