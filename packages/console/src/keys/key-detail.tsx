import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { deleteKey, type KeyState, readKey } from '../api/keys.js';
import { Dialog } from '../ui/dialog.js';
import { duration, size } from '../ui/format.js';
import { Badge, Failure, Stored, TypeBadge } from '../ui/parts.js';
import { useLoad } from '../ui/use-load.js';
import { Collection } from './collection.js';
import { EDITABLE_BYTES_MAX, Editor } from './editor.js';
import { StringValue } from './string-value.js';

interface KeyDetailProps {
  readonly api: Api;
  readonly name: string;
  /** The key reloads only when this changes, so that an edit is based on what is shown. */
  readonly version: number;
  reload(): void;
  onDeleted(): void;
}

export function KeyDetail({ api, name, version, reload, onDeleted }: KeyDetailProps): VNode {
  const { value: shown, error } = useLoad((signal) => readKey(api, name, signal), [version]);
  const [open, setOpen] = useState<{ kind: 'edit' | 'delete'; on: KeyState } | undefined>(
    undefined,
  );
  const close = (): void => setOpen(undefined);
  return (
    <section class="card stack" aria-label="Selected key">
      <div class="row">
        {shown && <TypeBadge type={shown.type} />}
        <h2 class="grow">
          <Stored text={name} />
        </h2>
        <button type="button" class="small" onClick={reload}>
          Reload
        </button>
        {shown?.value && shown.value.length <= EDITABLE_BYTES_MAX && (
          <button type="button" class="small" onClick={() => setOpen({ kind: 'edit', on: shown })}>
            Edit
          </button>
        )}
        {shown && (
          <button
            type="button"
            class="small danger"
            onClick={() => setOpen({ kind: 'delete', on: shown })}
          >
            Delete
          </button>
        )}
      </div>
      <Failure error={error} />
      {shown && <Facts shown={shown} />}
      {shown?.value && <StringValue value={shown.value} />}
      {shown && shown.type !== 'string' && (
        <Collection key={shown.revision} api={api} name={name} type={shown.type} />
      )}
      {open?.kind === 'edit' && (
        <Editor api={api} shown={open.on} onSaved={reload} onClose={close} />
      )}
      {open?.kind === 'delete' && (
        <Dialog
          title="Delete key"
          action="Delete"
          isDangerous
          confirm={() => deleteKey(api, open.on).then(onDeleted)}
          onClose={close}
        >
          <p>
            Deletes <Stored text={name} /> only if it is still at revision {open.on.revision}.
          </p>
        </Dialog>
      )}
    </section>
  );
}

function Facts({ shown }: { shown: KeyState }): VNode {
  const { revision, bytes, ttl_ms: ttlMs, tags } = shown;
  const tagList = tags.map((tag) => (
    <Badge key={tag}>
      <Stored text={tag} />
    </Badge>
  ));
  const facts = {
    Revision: revision,
    Size: size(bytes),
    TTL: ttlMs === undefined ? 'None' : duration(ttlMs),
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
