import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { onFields, Stored } from '../ui/parts.js';
import { goTo, linkTo, type Route } from '../ui/route.js';
import { DeletePrefix } from './delete-prefix.js';
import { Editor } from './editor.js';
import { KeyDetail } from './key-detail.js';
import { KeyList } from './key-list.js';

export function KeysPage({ api, route }: { api: Api; route: Route }): VNode {
  const { prefix, search, key } = route;
  const [delimiter, setDelimiter] = useState(':');
  const [version, setVersion] = useState(0);
  const [dialog, setDialog] = useState<'new' | 'deletePrefix' | undefined>(undefined);
  const reload = (): void => setVersion((before) => before + 1);
  const select = (selected: string): void => {
    goTo({ ...route, key: selected });
    reload();
  };
  const prefixInput = useRef<HTMLInputElement>(null);
  const searchInput = useRef<HTMLInputElement>(null);
  const crumbs = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    prefixInput.current!.value = prefix;
    searchInput.current!.value = search;
    // Opening a folder removes its link, which had the focus.
    if (document.activeElement === document.body && prefix !== '') crumbs.current?.focus();
  }, [prefix, search]);
  const find = onFields((field) => {
    goTo({ page: 'keys', prefix: field('prefix'), search: field('search') });
    reload();
  });
  return (
    <>
      <div class="row">
        <h1 class="grow">Keys</h1>
        <button
          type="button"
          class="danger"
          disabled={prefix === ''}
          onClick={() => setDialog('deletePrefix')}
        >
          Delete prefix
        </button>
        <button type="button" class="primary" onClick={() => setDialog('new')}>
          New key
        </button>
      </div>
      <div class="browser">
        <div class="card stack">
          <form class="row fields" onSubmit={find}>
            <label class="grow">
              Prefix
              <input ref={prefixInput} name="prefix" placeholder="All keys" autocomplete="off" />
            </label>
            <label class="grow">
              Contains
              <input ref={searchInput} name="search" autocomplete="off" />
            </label>
            <label>
              Folders
              <select
                value={delimiter}
                onInput={(event) => setDelimiter(event.currentTarget.value)}
              >
                <option value=":">by :</option>
                <option value="/">by /</option>
                <option value=".">by .</option>
                <option value="">none</option>
              </select>
            </label>
            <button type="submit">Find</button>
          </form>
          <nav ref={crumbs} class="row crumbs" aria-label="Folders above" tabIndex={-1}>
            <a href={linkTo({ page: 'keys' })}>All keys</a>
            {foldersOf(prefix, delimiter).map(({ name, path }) => (
              <a key={path} href={linkTo({ page: 'keys', prefix: path })}>
                <Stored text={name} />
              </a>
            ))}
          </nav>
          <KeyList
            key={JSON.stringify([prefix, search, delimiter])}
            api={api}
            route={route}
            delimiter={delimiter}
            version={version}
          />
        </div>
        {key === '' ? (
          <p class="card empty">Select a key to see its value.</p>
        ) : (
          <KeyDetail
            key={key}
            api={api}
            name={key}
            version={version}
            reload={reload}
            onDeleted={() => select('')}
          />
        )}
      </div>
      {dialog === 'new' && (
        <Editor
          api={api}
          shown={undefined}
          prefix={prefix}
          onSaved={select}
          onClose={() => setDialog(undefined)}
        />
      )}
      {dialog === 'deletePrefix' && (
        <DeletePrefix
          api={api}
          prefix={prefix}
          onClose={() => {
            setDialog(undefined);
            reload();
          }}
        />
      )}
    </>
  );
}

function foldersOf(prefix: string, delimiter: string): { name: string; path: string }[] {
  const parts = delimiter === '' ? [prefix] : prefix.split(delimiter);
  const names = parts.map((part, at) => (at < parts.length - 1 ? part + delimiter : part));
  return names
    .filter((name) => name !== '')
    .map((name, at) => ({ name, path: names.slice(0, at + 1).join('') }));
}
