import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { FIRST_PAGE, readers, readPage } from '../api/collections.js';
import type { CollectionType } from '../api/keys.js';
import { visible } from '../ui/bytes.js';
import { count, counted } from '../ui/format.js';
import { type Column, Failure, Table } from '../ui/parts.js';
import { useLoad } from '../ui/use-load.js';
import { Pager } from './pager.js';

interface CollectionProps {
  readonly api: Api;
  readonly name: string;
  readonly type: CollectionType;
}

const CELL_CHARACTERS_MAX = 2_000;

export function Collection({ api, name: key, type }: CollectionProps): VNode {
  const [trail, setTrail] = useState<readonly string[]>([]);
  const cursor = trail.at(-1) ?? FIRST_PAGE;
  const { value: page, error } = useLoad(
    (signal) => readPage(api, { key, type, cursor }, signal),
    [cursor],
  );
  const columns = readers[type].columns.map(
    (title, at): Column<readonly string[]> => ({
      title,
      ...(/^(Value|Member|Element|Fields)$/.test(title) && { class: 'wide' }),
      cell: (row) => <Cell text={row[at] ?? ''} />,
    }),
  );
  return (
    <>
      <Failure error={error} />
      {page && <Table label="Elements" columns={columns} rows={page.rows} empty="No elements." />}
      <Pager label="elements" trail={trail} next={page?.next} setTrail={setTrail}>
        {page && `Page ${trail.length + 1} · ${counted(page.total, 'element')}`}
      </Pager>
    </>
  );
}

function Cell({ text }: { text: string }): VNode {
  const omitted = text.length - CELL_CHARACTERS_MAX;
  return (
    <>
      <bdi class="mono">{visible(text.slice(0, CELL_CHARACTERS_MAX), '\n')}</bdi>
      {omitted > 0 && <span class="muted"> and {count(omitted)} more characters</span>}
    </>
  );
}
