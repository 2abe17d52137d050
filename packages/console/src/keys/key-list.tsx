import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { counted, duration } from '../ui/format.js';
import { Failure, Stored, TypeBadge } from '../ui/parts.js';
import { linkTo, type Route } from '../ui/route.js';
import { useLoad } from '../ui/use-load.js';
import { type ListedKey, listKeys } from './listing.js';
import { Pager } from './pager.js';

interface KeyListProps {
  readonly api: Api;
  readonly route: Route;
  readonly delimiter: string;
  /** The list reloads when this changes. */
  readonly version: number;
}

/** Render it with a `key` that changes with the prefix, the search and the delimiter. */
export function KeyList({ api, route, delimiter, version }: KeyListProps): VNode {
  const { prefix, search } = route;
  const [trail, setTrail] = useState<readonly string[]>([]);
  const start = trail.at(-1);
  const { value, error, isLoading } = useLoad<Awaited<ReturnType<typeof listKeys>>>(
    (signal, show) => listKeys(api, { prefix, search, delimiter, start }, signal, show),
    [start, version],
  );
  const keys = value?.keys ?? [];
  const searched = `${counted(value?.examinedCount ?? 0, 'key')} searched`;
  const more = value?.next === undefined ? '' : '; Next continues';
  return (
    <>
      <Failure error={error} />
      {keys.length > 0 && (
        <ul class="keys" aria-label="Keys" onKeyDown={moveFocus}>
          {keys.map((listed) => (
            <KeyRow key={listed.key} listed={listed} route={route} />
          ))}
        </ul>
      )}
      {keys.length === 0 && error === undefined && (
        <p class="empty">{isLoading ? 'Loading…' : 'No keys found.'}</p>
      )}
      <Pager
        label="keys"
        trail={trail}
        next={isLoading ? undefined : value?.next}
        setTrail={setTrail}
      >
        {search === '' ? `Page ${trail.length + 1}` : searched + (isLoading ? '…' : more)}
      </Pager>
    </>
  );
}

function KeyRow({ listed, route }: { listed: ListedKey; route: Route }): VNode {
  const { key, is_folder: isFolder, type = 'string', ttl_ms: ttlMs } = listed;
  return (
    <li>
      <a
        href={linkTo(isFolder ? { page: 'keys', prefix: key } : { ...route, key })}
        aria-current={!isFolder && key === route.key ? 'true' : undefined}
      >
        <TypeBadge type={isFolder ? 'folder' : type} />
        <span class="grow">
          <Stored text={key} />
        </span>
        {ttlMs !== undefined && <small class="muted">{duration(ttlMs)}</small>}
      </a>
    </li>
  );
}

/** The arrow keys move between the rows. */
function moveFocus(event: KeyboardEvent): void {
  if (event.key !== 'ArrowDown' && event.key !== 'ArrowUp') return;
  const row = (event.target as HTMLElement).closest('li');
  const next = event.key === 'ArrowDown' ? row?.nextElementSibling : row?.previousElementSibling;
  next?.querySelector('a')?.focus();
  event.preventDefault();
}
