import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { DATABASE_COUNT, Database } from '../api/execute.js';
import type { Bytes } from '../ui/bytes.js';
import { Name } from '../ui/parts.js';
import { prefixOf, typedPrefix } from '../ui/patterns.js';
import { goTo, linkTo, type Route, routeToKey } from '../ui/route.js';
import { useLoad } from '../ui/use-load.js';
import { DeleteMatching } from './delete-matching.js';
import { KeyDetail } from './key-detail.js';
import { KeyFilterForm, type Typed } from './key-filter.js';
import { KeyList } from './key-list.js';
import { NewKey } from './new-key.js';

function countKeys(api: Api, signal: AbortSignal): Promise<number[]> {
  const countOf = async (_: unknown, index: number): Promise<number> =>
    Number(await new Database(api, index).read(['DBSIZE'], signal));
  return Promise.all(Array.from({ length: DATABASE_COUNT }, countOf));
}

interface KeysPageProps {
  readonly api: Api;
  readonly route: Route;
  /** Whether the user may read all keys. Undefined until that is known. */
  readonly seesAll: boolean | undefined;
}

export function KeysPage({ api, route, seesAll }: KeysPageProps): VNode {
  const { prefix, search, type, key } = route;
  const db = useMemo(() => new Database(api, route.db), [api, route.db]);
  const [typed, setTyped] = useState<Typed>({ prefix, search });
  useLayoutEffect(() => setTyped({ prefix, search }), [prefix, search]);
  const [delimiter, setDelimiter] = useState(':');
  const [version, setVersion] = useState(0);
  const [scanCount, setScanCount] = useState(0);
  const [recountCount, setRecountCount] = useState(0);
  const [dialog, setDialog] = useState<'new' | 'delete' | undefined>(undefined);
  const { value: counts } = useLoad(
    // DBSIZE also counts the keys that the user may not read.
    async (signal) => (seesAll ? countKeys(api, signal) : undefined),
    [seesAll, scanCount, recountCount, db, prefix, search, type],
  );
  const reload = (): void => setVersion((before) => before + 1);
  const recount = (): void => setRecountCount((before) => before + 1);
  const rescan = (): void => {
    setScanCount((before) => before + 1);
    reload();
  };
  const listRoute = { ...route, key: undefined };
  return (
    <div class={key === undefined ? 'stack' : 'stack has-key'}>
      <div class="row">
        <h1 class="grow">Keys</h1>
        <button
          type="button"
          class="danger list-only"
          disabled={typed.prefix + typed.search + type === ''}
          onClick={() => {
            goTo({ ...route, ...typed });
            setDialog('delete');
          }}
        >
          Delete matching
        </button>
        <button type="button" class="primary" onClick={() => setDialog('new')}>
          New key
        </button>
      </div>
      <KeyFilterForm
        route={route}
        typed={typed}
        setTyped={setTyped}
        counts={counts}
        delimiter={delimiter}
        setDelimiter={setDelimiter}
        onRepeated={rescan}
      />
      <div class="browser">
        <div class="card stack list-only">
          <Crumbs route={listRoute} delimiter={delimiter} />
          <KeyList
            key={JSON.stringify([db.index, prefix, search, type, delimiter, scanCount])}
            db={db}
            route={route}
            delimiter={delimiter}
            total={counts?.[db.index]}
            seesAll={seesAll}
            version={version}
            onChange={recount}
          />
        </div>
        {key === undefined ? (
          <p class="card empty no-key">Select a key to see its value.</p>
        ) : (
          <KeyDetail
            key={`${db.index} ${key}`}
            db={db}
            name={key}
            version={version}
            listLink={linkTo(listRoute)}
            reload={reload}
            onDeleted={() => {
              goTo(listRoute);
              recount();
              reload();
            }}
          />
        )}
      </div>
      {dialog === 'new' && (
        <NewKey
          db={db}
          prefix={prefixOf(prefix) ?? ''}
          onCreated={(created) => {
            goTo(routeToKey(db.index, created));
            rescan();
          }}
          onClose={() => setDialog(undefined)}
        />
      )}
      {dialog === 'delete' && (
        <DeleteMatching
          db={db}
          filter={{ ...typed, type }}
          onClose={() => {
            setDialog(undefined);
            rescan();
          }}
        />
      )}
    </div>
  );
}

function Crumbs({ route, delimiter }: { route: Route; delimiter: string }): VNode {
  const crumbs = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    // Opening a folder removes its link, which had the focus.
    if (document.activeElement === document.body && route.prefix !== '') crumbs.current?.focus();
  }, [route.prefix]);
  const linkToFolder = (path: Bytes): string =>
    linkTo({ ...route, search: '', prefix: typedPrefix(path) });
  return (
    <nav ref={crumbs} class="row crumbs" aria-label="Folders above" tabIndex={-1}>
      <a href={linkToFolder('')}>All keys</a>
      {foldersOf(prefixOf(route.prefix) ?? '', delimiter).map(({ name, path }) => (
        <a key={path} href={linkToFolder(path)}>
          <Name bytes={name} />
        </a>
      ))}
    </nav>
  );
}

function foldersOf(prefix: Bytes, delimiter: string): { name: Bytes; path: Bytes }[] {
  const parts = delimiter === '' ? [prefix] : prefix.split(delimiter);
  const names = parts.map((part, at) => (at < parts.length - 1 ? part + delimiter : part));
  return names
    .filter((name) => name !== '')
    .map((name, at) => ({ name, path: names.slice(0, at + 1).join('') }));
}
