import { durationText, sizeText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import type { Database } from '../api/execute.js';
import { type Description, describeAll } from '../api/keys.js';
import { counted } from '../ui/format.js';
import { Failure, Name, TypeBadge } from '../ui/parts.js';
import { typedPrefix } from '../ui/patterns.js';
import { linkTo, type Route } from '../ui/route.js';
import { useLoad } from '../ui/use-load.js';
import { extend, follow, type Listing, NOTHING_LISTED, type Row, rowsOf } from './listing.js';
import { NoKeys } from './no-keys.js';
import { Pager } from './pager.js';

interface KeyListProps {
  readonly db: Database;
  readonly route: Route;
  /** Whether the user may read all keys. Undefined until that is known. */
  readonly seesAll: boolean | undefined;
  readonly delimiter: string;
  /** The number of keys in the database, if the user may read them all. */
  readonly total: number | undefined;
  /** The types, TTLs and sizes reload when this changes. */
  readonly version: number;
  /** The number of keys may have changed. */
  onChange(): void;
}

const PAGE_ROWS = 100;
const NAME_BYTES_MAX = 300;

/** Render it with a `key` that changes whenever the scan must start again. */
export function KeyList(props: KeyListProps): VNode {
  const { db, route, delimiter, seesAll, total, version, onChange } = props;
  const [start, setStart] = useState(NOTHING_LISTED);
  const [wantedPage, setPage] = useState(0);
  const scan = useLoad<Listing>(
    (signal, show) => extend(start, { db, filter: route, delimiter }, signal, show),
    [start],
  );
  const listing = scan.value ?? start;
  const rows = useMemo(() => rowsOf(listing), [listing]);
  const pageCount = Math.ceil(rows.length / PAGE_ROWS);
  const page = Math.min(wantedPage, Math.max(0, pageCount - 1));
  const onPage = rows.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS);
  const keys = onPage.flatMap(({ name, keyCount }) => (keyCount === undefined ? [name] : []));
  const { value: described, error } = useLoad(
    (signal) => describeAll(db, keys, signal),
    [JSON.stringify(keys), version],
  );
  // Keys that were deleted or have expired since the scan are left out.
  const shown = onPage.filter(
    ({ name, keyCount }) => keyCount !== undefined || !described?.has(name) || described.get(name),
  );
  const found = rows.reduce(
    (sum, { keyCount = 1 }) => sum + keyCount,
    shown.length - onPage.length,
  );
  const isComplete = listing.next === undefined;
  const isEmpty = shown.length === 0 && isComplete;
  const isFiltered = route.prefix + route.search + route.type !== '';
  // Someone who has opened an empty database is waiting for its keys, and not just the first one.
  const [isFollowed, setFollowed] = useState(false);
  useEffect(() => setFollowed((was) => was || (isEmpty && !isFiltered)), [isEmpty]);
  useEffect(() => {
    const run = new AbortController();
    if (isFollowed) {
      void follow({ db, filter: route, delimiter }, run.signal, (latest) => {
        setStart(latest);
        onChange();
      });
    }
    return () => run.abort();
  }, [isFollowed]);
  const share = Math.min(99, Math.floor((100 * (listing.next?.examined ?? 0)) / (total || 1)));
  const progress = total ? `About ${share}% of the database is scanned.` : '';
  return (
    <>
      <Failure error={scan.error ?? error} />
      {!isComplete && !scan.isLoading && scan.error === undefined && (
        <div class="row notice info">
          <span class="grow">There may be more keys. {progress}</span>
          <button type="button" class="small" onClick={() => setStart(listing)}>
            Scan more
          </button>
        </div>
      )}
      {shown.length > 0 && (
        <div key={page} class="scroll keys">
          <table aria-label="Keys" onKeyDown={moveFocus}>
            <thead>
              <tr>
                <th scope="col">Type</th>
                <th scope="col">Key</th>
                <th scope="col" class="number">
                  TTL
                </th>
                <th scope="col" class="number">
                  Size
                </th>
              </tr>
            </thead>
            <tbody>
              {shown.map((row) => (
                <KeyRow
                  key={`${row.keyCount === undefined} ${row.name}`}
                  row={row}
                  description={described?.get(row.name)}
                  route={route}
                />
              ))}
            </tbody>
          </table>
        </div>
      )}
      {isEmpty && <NoKeys db={db.index} isFiltered={isFiltered} seesAll={seesAll} />}
      {scan.isLoading && <p class="notice info">Scanning… {progress}</p>}
      {rows.length > 0 && (
        <Pager
          label="keys"
          previous={page > 0 ? () => setPage(page - 1) : undefined}
          next={page + 1 < pageCount ? () => setPage(page + 1) : undefined}
        >
          {`${counted(found, 'key')}${isComplete ? '' : ' so far'}`}
          {pageCount > 1 && ` · page ${page + 1} of ${pageCount}`}
        </Pager>
      )}
    </>
  );
}

function KeyRow(props: { row: Row; description: Description | undefined; route: Route }): VNode {
  const { row, route } = props;
  const { name, keyCount } = row;
  const isFolder = keyCount !== undefined;
  const { type, ttlMs, bytes } = (isFolder ? undefined : props.description) ?? {};
  const target = isFolder ? { prefix: typedPrefix(name), key: undefined } : { key: name };
  const isCurrent = !isFolder && name === route.key;
  return (
    <tr class={isCurrent ? 'current' : ''}>
      <td>{isFolder ? <TypeBadge type="folder" /> : type && <TypeBadge type={type} />}</td>
      <td class="name">
        <a href={linkTo({ ...route, ...target })} aria-current={isCurrent ? 'true' : undefined}>
          <Name bytes={name} bytesMax={NAME_BYTES_MAX} />
        </a>
      </td>
      <td class="number muted ttl">{ttlMs !== undefined && durationText(ttlMs)}</td>
      <td class="number muted">
        {isFolder ? counted(keyCount, 'key') : bytes !== undefined && sizeText(bytes)}
      </td>
    </tr>
  );
}

/** The arrow keys move between the rows. */
function moveFocus(event: KeyboardEvent): void {
  if (event.key !== 'ArrowDown' && event.key !== 'ArrowUp') return;
  const row = (event.target as HTMLElement).closest('tr');
  const next = event.key === 'ArrowDown' ? row?.nextElementSibling : row?.previousElementSibling;
  next?.querySelector('a')?.focus();
  event.preventDefault();
}
