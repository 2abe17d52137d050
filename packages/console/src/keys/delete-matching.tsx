/** Finds the keys that match the filter, and deletes exactly those once the user has confirmed. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Database } from '../api/execute.js';
import { inRequests } from '../api/keys.js';
import { type KeyFilter, scanAll } from '../api/scan.js';
import type { Bytes } from '../ui/bytes.js';
import { Dialog } from '../ui/dialog.js';
import { counted } from '../ui/format.js';
import { Failure, Name, Stored } from '../ui/parts.js';
import { prefixOf } from '../ui/patterns.js';
import { useLoad } from '../ui/use-load.js';

interface DeleteMatchingProps {
  readonly db: Database;
  readonly filter: KeyFilter;
  onClose(): void;
}

interface Found {
  readonly keys: ReadonlySet<Bytes>;
  /** The search stopped at a limit, so more keys may match. */
  readonly isPartial: boolean;
}

/** The names stay in the browser's memory until they are deleted. */
const KEYS_MAX = 1_000_000;
const KEY_BYTES_MAX = 128 * 1024 * 1024;
const EXAMPLES_MAX = 5;

export function DeleteMatching(props: DeleteMatchingProps): VNode {
  // The browser's Back button can change the filter while this dialog is open.
  const [{ db, filter }] = useState(props);
  const [removed, setRemoved] = useState<number | undefined>(undefined);
  const [deletion] = useState(() => new AbortController());
  useEffect(() => () => deletion.abort(), [deletion]);
  const counting = useLoad<Found>(async (signal, show) => {
    const keys = new Set<Bytes>();
    let bytes = 0;
    for await (const step of scanAll(db, filter, signal)) {
      for (const key of step) {
        if (keys.size === KEYS_MAX || bytes > KEY_BYTES_MAX) return { keys, isPartial: true };
        keys.add(key);
        bytes += key.length;
      }
      show({ keys, isPartial: false });
    }
    return { keys, isPartial: false };
  }, []);
  const found = counting.value?.keys ?? new Set<Bytes>();
  const confirm = async (): Promise<void> => {
    for (const group of inRequests([...found])) {
      const deleted = Number(await db.run(['UNLINK', ...group], { signal: deletion.signal }));
      setRemoved((before = 0) => before + deleted);
    }
  };
  const keys = counted(found.size, 'key');
  const examples: Bytes[] = [];
  for (const key of found) if (examples.push(key) === EXAMPLES_MAX) break;
  const { prefix, search, type } = filter;
  return (
    <Dialog
      title="Delete matching keys"
      action={counting.isLoading ? 'Counting…' : `Delete ${keys}`}
      isDangerous
      isDisabled={counting.isLoading || found.size === 0}
      confirm={confirm}
      onClose={props.onClose}
    >
      <p>
        Deletes the {type} keys found in db {db.index}
        {prefix !== '' && (
          <>
            {prefixOf(prefix) === undefined ? ' that match ' : ' that start with '}
            <Stored text={prefix} />
          </>
        )}
        {search !== '' && (
          <>
            {prefix === '' ? ' that' : ' and'} contain <Stored text={search} /> in any case
          </>
        )}
        . This cannot be undone.
      </p>
      <output class="figure">
        {keys}
        <small>{counting.isLoading ? 'so far' : 'found'}</small>
      </output>
      <ul aria-label="Keys to delete">
        {examples.map((key) => (
          <li key={key}>
            <Name bytes={key} bytesMax={200} />
          </li>
        ))}
        {found.size > EXAMPLES_MAX && <li>and {counted(found.size - EXAMPLES_MAX, 'more key')}</li>}
      </ul>
      {counting.value?.isPartial && (
        <p class="notice warn">More keys match than one deletion takes. Repeat it for the rest.</p>
      )}
      {removed !== undefined && (
        <p class="muted">
          {counted(removed, 'key')} deleted. Closing this dialog stops the deletion.
        </p>
      )}
      <Failure error={counting.error} />
    </Dialog>
  );
}
