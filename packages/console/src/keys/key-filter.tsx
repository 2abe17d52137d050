/** The form that selects which keys are listed. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { keyTypes } from '../api/keys.js';
import { DatabaseSelect, TextField } from '../ui/fields.js';
import { onFields } from '../ui/parts.js';
import { goTo, type Route } from '../ui/route.js';

interface KeyFilterProps {
  readonly route: Route;
  /** The number of keys in each database. */
  readonly counts: readonly number[] | undefined;
  readonly delimiter: string;
  setDelimiter(delimiter: string): void;
  /** Called when the form is submitted without a change. */
  onRepeated(): void;
}

export function TypeOptions(): VNode {
  return (
    <>
      {keyTypes.map((type) => (
        <option key={type} value={type}>
          {type === 'zset' ? 'sorted set' : type}
        </option>
      ))}
    </>
  );
}

export function KeyFilterForm(props: KeyFilterProps): VNode {
  const { route, counts, delimiter } = props;
  const prefixInput = useRef<HTMLInputElement>(null);
  const searchInput = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    prefixInput.current!.value = route.prefix;
    searchInput.current!.value = route.search;
  }, [route.prefix, route.search]);
  const find = (change: Partial<Route>): void => {
    const [prefix, search] = [prefixInput.current!.value, searchInput.current!.value];
    goTo({ ...route, prefix, search, key: undefined, ...change });
  };
  const submit = onFields((field) => {
    if (field('prefix') === route.prefix && field('search') === route.search) props.onRepeated();
    else find({});
  });
  return (
    <form class="card row fields filter" onSubmit={submit}>
      <DatabaseSelect value={route.db} counts={counts} onSelect={(db) => find({ db })} />
      <label>
        Type
        <select value={route.type} onInput={(event) => find({ type: event.currentTarget.value })}>
          <option value="">All</option>
          <TypeOptions />
        </select>
      </label>
      <TextField
        label="Prefix or pattern"
        name="prefix"
        placeholder="user: or user:*:cart"
        inputRef={prefixInput}
      />
      <TextField label="Contains" name="search" inputRef={searchInput} />
      <label>
        Folders
        <select
          value={delimiter}
          onInput={(event) => props.setDelimiter(event.currentTarget.value)}
        >
          <option value=":">by :</option>
          <option value="/">by /</option>
          <option value=".">by .</option>
          <option value="">none</option>
        </select>
      </label>
      <button type="submit">Find</button>
    </form>
  );
}
