/** Shows a collection page by page, with the actions on its elements. */
import { durationText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { type Element, readPage } from '../api/collections.js';
import type { Database } from '../api/execute.js';
import type { CollectionType, KeyState } from '../api/keys.js';
import { escaped } from '../ui/bytes.js';
import { TextField } from '../ui/fields.js';
import { counted } from '../ui/format.js';
import { Clipped, type Column, Failure, onFields, Table } from '../ui/parts.js';
import { useLoad } from '../ui/use-load.js';
import { type ElementAction, ElementDialog } from './element-dialog.js';
import { Pager } from './pager.js';

interface CollectionProps {
  readonly db: Database;
  /** The page reloads when this changes. */
  readonly shown: KeyState;
  readonly type: CollectionType;
  reload(): void;
}

const CELL_BYTES_MAX = 1_000;
const ENTRY_FIELDS_MAX = 50;

function column(title: string, part: 'name' | 'value', style?: 'wide' | 'half'): Column<Element> {
  return {
    title,
    ...(style && { class: style }),
    cell: (element) => <Clipped bytes={element[part]} bytesMax={CELL_BYTES_MAX} />,
  };
}

const layouts: Readonly<Record<CollectionType, { find: string; columns: Column<Element>[] }>> = {
  hash: {
    find: 'Field prefix or pattern',
    columns: [column('Field', 'name', 'half'), column('Value', 'value', 'wide')],
  },
  set: { find: 'Member prefix or pattern', columns: [column('Member', 'name', 'wide')] },
  zset: {
    find: 'Member prefix or pattern',
    columns: [column('Member', 'name', 'wide'), { ...column('Score', 'value'), class: 'number' }],
  },
  list: {
    find: 'From index',
    columns: [column('Index', 'name'), column('Element', 'value', 'wide')],
  },
  stream: {
    find: 'From id',
    columns: [column('Id', 'name'), { title: 'Fields', class: 'wide', cell: entryFields }],
  },
};

const ttlColumn: Column<Element> = {
  title: 'TTL',
  class: 'number',
  cell: ({ ttlMs }) => (typeof ttlMs === 'number' ? durationText(ttlMs) : ''),
};

function entryFields({ fields }: Element): VNode {
  const omitted = fields.length / 2 - ENTRY_FIELDS_MAX;
  return (
    <>
      {Array.from({ length: Math.min(fields.length / 2, ENTRY_FIELDS_MAX) }, (_, at) => (
        <div key={at}>
          <span class="muted">
            <Clipped bytes={fields[2 * at]!} bytesMax={CELL_BYTES_MAX} />
          </span>{' '}
          <Clipped bytes={fields[2 * at + 1]!} bytesMax={CELL_BYTES_MAX} />
        </div>
      ))}
      {omitted > 0 && <span class="muted">and {counted(omitted, 'more field')}</span>}
    </>
  );
}

export function Collection({ db, shown, type, reload }: CollectionProps): VNode {
  const { key } = shown;
  // Cursors lead only forwards, so `trail` keeps those that led to the current page.
  const [view, setView] = useState({ find: '', isReversed: false, trail: [] as string[] });
  const [action, setAction] = useState<ElementAction | undefined>(undefined);
  const { find, isReversed, trail } = view;
  const loaded = useLoad(
    async (signal) => {
      const page = await readPage(
        db,
        { key, type, find, isReversed, cursor: trail.at(-1) },
        signal,
      );
      return { ...page, number: trail.length + 1 };
    },
    [view, shown],
  );
  const page = loaded.value;
  const next = loaded.isLoading ? undefined : page?.next;
  const ttls = page?.elements.some(({ ttlMs }) => ttlMs) ? [ttlColumn] : [];
  const isOrdered = type === 'list' || type === 'stream' || (type === 'zset' && find === '');
  const rowButton = (kind: ElementAction['kind'], element: Element): VNode => (
    <button
      type="button"
      class={kind === 'Remove' ? 'small danger' : 'small'}
      aria-label={`${kind} ${escaped(element.name.slice(0, 100))}`}
      onClick={() => setAction({ kind, element })}
    >
      {kind}
    </button>
  );
  const actions: Column<Element> = {
    title: 'Actions',
    class: 'actions',
    cell: (element) => (
      <div class="cell-row">
        {type !== 'stream' && rowButton('Edit', element)}
        {rowButton('Remove', element)}
      </div>
    ),
  };
  return (
    <>
      <form
        class="row fields"
        onSubmit={onFields((field) => setView({ isReversed, find: field('find'), trail: [] }))}
      >
        <TextField label={layouts[type].find} name="find" />
        <button type="submit">Show</button>
        {isOrdered && (
          <button
            type="button"
            class="toggle"
            aria-pressed={isReversed}
            onClick={() => setView({ find, isReversed: !isReversed, trail: [] })}
          >
            Reverse
          </button>
        )}
        <button type="button" onClick={() => setAction({ kind: 'Add' })}>
          Add
        </button>
      </form>
      <Failure error={loaded.error} />
      {page && (
        <Table
          key={page.number}
          label="Elements"
          columns={[...layouts[type].columns, ...ttls, actions]}
          rows={page.elements}
          idOf={({ name }) => name}
          empty={page.next === undefined ? 'No elements found.' : 'None so far. Next continues.'}
        />
      )}
      <Pager
        label="elements"
        previous={
          trail.length > 0 ? () => setView({ ...view, trail: trail.slice(0, -1) }) : undefined
        }
        next={next === undefined ? undefined : () => setView({ ...view, trail: [...trail, next] })}
      >
        {loaded.isLoading
          ? 'Loading…'
          : page && `Page ${page.number} · ${counted(page.total, 'element')}`}
      </Pager>
      {action && (
        <ElementDialog
          db={db}
          collection={{ key, type }}
          action={action}
          onDone={reload}
          onClose={() => setAction(undefined)}
        />
      )}
    </>
  );
}
