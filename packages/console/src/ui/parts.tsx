/** Small components that all pages share. */
import type { ComponentChildren, VNode } from 'preact';
import { hasCode, messageOf } from '../api/client.js';
import { visible } from './bytes.js';
import { linkTo } from './route.js';

type Tone = 'good' | 'warn' | 'bad' | 'info' | '';

export function Badge(props: { tone?: Tone; children: ComponentChildren }): VNode {
  return <span class={`badge ${props.tone ?? ''}`}>{props.children}</span>;
}

const typeTones: Readonly<Record<string, Tone>> = {
  string: 'info',
  hash: 'good',
  list: 'warn',
  stream: 'warn',
  set: 'bad',
  zset: 'bad',
};

export function TypeBadge({ type }: { type: string }): VNode {
  return <span class={`badge type ${typeTones[type] ?? ''}`}>{type}</span>;
}

/** Shows stored text, isolated so that right-to-left characters cannot reorder the text nearby. */
export function Stored({ text }: { text: string }): VNode {
  return <bdi class="mono">{visible(text)}</bdi>;
}

export function Failure({ error }: { error: unknown }): VNode | null {
  if (error === undefined) return null;
  return (
    <p class="notice bad" role="alert">
      {visible(messageOf(error))}{' '}
      {hasCode(error, 'PERMISSION_DENIED') && <a href={linkTo({ page: 'login' })}>Sign in</a>}
    </p>
  );
}

export function Card(props: { title: string; note?: string; children: ComponentChildren }): VNode {
  return (
    <div class="card stack">
      <div class="row">
        <h2 class="grow">{props.title}</h2>
        <span class="muted">{props.note}</span>
      </div>
      {props.children}
    </div>
  );
}

/** A region that scrolls, and so must be reachable with the keyboard. */
export function Scroll(props: {
  label: string;
  class: string;
  children: ComponentChildren;
}): VNode {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys scroll the focused region.
    <section class={props.class} aria-label={props.label} tabIndex={0}>
      {props.children}
    </section>
  );
}

export interface Column<Row> {
  readonly title: string;
  readonly class?: 'number' | 'wide';
  cell(row: Row): ComponentChildren;
}

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** Keeps the focus on its row when rows move. Default: the row's position. */
  readonly idOf?: (row: Row) => string | number;
  readonly empty: string;
}

export function Table<Row>({ label, columns, rows, idOf, empty }: TableProps<Row>): VNode {
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  return (
    <Scroll label={label} class="scroll tall">
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} class={column.class} scope="col">
                {column.title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <tr key={idOf?.(row) ?? at}>
              {columns.map((column) => (
                <td key={column.title} class={column.class}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

/** Returns a submit handler that passes the form's fields to `submit`. */
export function onFields(
  submit: (field: (name: string) => string) => void,
): (event: SubmitEvent) => void {
  return (event) => {
    event.preventDefault();
    const { elements } = event.target as HTMLFormElement;
    submit((name) => (elements.namedItem(name) as HTMLInputElement | null)?.value ?? '');
  };
}
