import { durationText, sizeText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Database } from '../api/execute.js';
import { type KeyState, readKey } from '../api/keys.js';
import type { Bytes } from '../ui/bytes.js';
import { Badge, Failure, Name, TypeBadge } from '../ui/parts.js';
import { useLoad } from '../ui/use-load.js';
import { Collection } from './collection.js';
import { DeleteKey, EditString, EditTtl } from './key-dialogs.js';
import { LargeValue } from './large-value.js';
import { StreamGroups } from './stream-groups.js';
import { StringValue } from './string-value.js';

interface KeyDetailProps {
  readonly db: Database;
  readonly name: Bytes;
  /** The key reloads only when this changes, so that an edit is based on what is shown. */
  readonly version: number;
  /** The link back to the list, which a narrow window does not show next to the key. */
  readonly listLink: string;
  reload(): void;
  onDeleted(): void;
}

export function KeyDetail(props: KeyDetailProps): VNode {
  const { db, name, version, reload } = props;
  const { value: shown, error } = useLoad((signal) => readKey(db, name, signal), [version]);
  const [open, setOpen] = useState<{ kind: string; on: KeyState } | undefined>(undefined);
  const back = useRef<HTMLAnchorElement>(null);
  // In a narrow window the list, which had the focus, has just been hidden. In a wide one, this
  // link is hidden and cannot take the focus.
  useLayoutEffect(() => back.current?.focus(), []);
  const action = (kind: string, title: string, style = ''): VNode | undefined =>
    shown && (
      <button type="button" class={`small ${style}`} onClick={() => setOpen({ kind, on: shown })}>
        {title}
      </button>
    );
  const dialog = open && { db, shown: open.on, onDone: reload, onClose: () => setOpen(undefined) };
  return (
    <section class="card stack" aria-label="Selected key">
      <a ref={back} class="back" href={props.listLink}>
        Back to the keys
      </a>
      <div class="row">
        <div class="key-title">
          {shown && <TypeBadge type={shown.type} />}
          <h2>
            <Name bytes={name} />
          </h2>
        </div>
        <div class="row">
          <button type="button" class="small" onClick={reload}>
            Reload
          </button>
          {shown?.type === 'string' &&
            action('edit', shown.value === undefined ? 'Replace' : 'Edit')}
          {action('ttl', 'Set TTL')}
          {action('delete', 'Delete', 'danger')}
        </div>
      </div>
      <Failure error={error} />
      {shown && <Facts shown={shown} />}
      {shown?.type === 'string' &&
        (shown.value === undefined ? (
          <LargeValue key={shown.revision} db={db} shown={shown} />
        ) : (
          <StringValue value={shown.value} />
        ))}
      {shown && shown.type !== 'string' && (
        <Collection key={shown.type} db={db} shown={shown} type={shown.type} reload={reload} />
      )}
      {shown?.type === 'stream' && <StreamGroups db={db} shown={shown} reload={reload} />}
      {dialog && open.kind === 'edit' && <EditString {...dialog} />}
      {dialog && open.kind === 'ttl' && <EditTtl {...dialog} />}
      {dialog && open.kind === 'delete' && <DeleteKey {...dialog} onDone={props.onDeleted} />}
    </section>
  );
}

function Facts({ shown }: { shown: KeyState }): VNode {
  const { revision, bytes, ttlMs, tags } = shown;
  const tagList = tags.map((tag) => (
    <Badge key={tag}>
      <Name bytes={tag} />
    </Badge>
  ));
  const facts = {
    Revision: revision,
    Size: sizeText(bytes),
    TTL: ttlMs === undefined ? 'None' : durationText(ttlMs),
    Tags: tags.length === 0 ? 'None' : tagList,
  };
  return (
    <dl class="facts">
      {Object.entries(facts).map(([name, fact]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd class="row">{fact}</dd>
        </div>
      ))}
    </dl>
  );
}
