/** Small components that all pages share. */
import { sizeText } from '@cashe/codec/units';
import type { ComponentChildren, VNode } from 'preact';
import { hasCode, messageOf } from '../api/client.js';
import { type Bytes, escaped, readable, visible } from './bytes.js';
import { linkTo, routeToKey } from './route.js';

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

/** Shortens bytes without cutting a UTF-8 character. */
function startOf(bytes: Bytes, bytesMax: number): Bytes {
  return bytes.slice(0, bytesMax) + /^[\x80-\xbf]{0,3}/.exec(bytes.slice(bytesMax))![0];
}

/** Shows the name of a key or a channel, as it can be typed. */
export function Name({
  bytes,
  bytesMax = bytes.length,
}: {
  bytes: Bytes;
  bytesMax?: number;
}): VNode {
  if (bytes === '') return <span class="muted">(empty)</span>;
  const start = startOf(bytes, bytesMax);
  return <Stored text={escaped(start) + (start === bytes ? '' : '…')} />;
}

/** Shows the start of a value. `length` is that of the whole value, if `bytes` is only a part. */
export function Clipped(props: { bytes: Bytes; bytesMax: number; length?: number }): VNode {
  const { bytes, length = bytes.length } = props;
  if (bytes === '') return <span class="muted">(empty)</span>;
  const start = startOf(bytes, props.bytesMax);
  return (
    <>
      <bdi class="mono">{readable(start, '\n')}</bdi>
      {length > start.length && <span class="muted">… {sizeText(length)} in all</span>}
    </>
  );
}

export function KeyLink({ db, name }: { db: number; name: Bytes }): VNode {
  return (
    <a href={linkTo(routeToKey(db, name))}>
      <Name bytes={name} bytesMax={300} />
    </a>
  );
}

export function SignInLink(): VNode {
  return <a href={linkTo({ page: 'login' })}>Sign in</a>;
}

export function Failure({ error }: { error: unknown }): VNode | null {
  if (error === undefined) return null;
  return (
    <p class="notice bad" role="alert">
      {visible(messageOf(error))} {hasCode(error, 'PERMISSION_DENIED') && <SignInLink />}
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
  /** `wide` and `half` wrap, and take a line of their own in a narrow window. */
  readonly class?: 'number' | 'wide' | 'half' | 'actions';
  cell(row: Row): ComponentChildren;
}

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** Keeps the focus on its row when rows move. Default: the row's position. */
  readonly idOf?: (row: Row) => string | number;
  /** Returns the text of a row that has a note in place of cells. */
  readonly noteOf?: (row: Row) => string | undefined;
  readonly empty: string;
}

export function Table<Row>(props: TableProps<Row>): VNode {
  const { label, columns, rows, idOf, noteOf, empty } = props;
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  return (
    <Scroll label={label} class="scroll tall">
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} class={column.class} scope="col">
                <span class={column.class === 'actions' ? 'hidden' : ''}>{column.title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <tr key={idOf?.(row) ?? at}>
              {noteOf?.(row) === undefined ? (
                columns.map((column) => (
                  <td key={column.title} class={column.class} data-title={column.title}>
                    {column.cell(row)}
                  </td>
                ))
              ) : (
                <td class="wide warn" colSpan={columns.length}>
                  {noteOf(row)}
                </td>
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

/** Returns the value of a form's field, or '' if it has no such field. */
export type Field = (name: string) => string;

/** Returns a submit handler that passes the form's fields to `submit`. */
export function onFields(submit: (field: Field) => void): (event: SubmitEvent) => void {
  return (event) => {
    event.preventDefault();
    const { elements } = event.target as HTMLFormElement;
    submit((name) => (elements.namedItem(name) as HTMLInputElement | null)?.value ?? '');
  };
}
