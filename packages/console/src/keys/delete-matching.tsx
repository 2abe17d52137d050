/** Counts the keys that match the filter, and deletes them once the user has seen the count. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Database } from '../api/execute.js';
import { inRequests } from '../api/keys.js';
import { type KeyFilter, scanAll } from '../api/scan.js';
import { Dialog } from '../ui/dialog.js';
import { counted } from '../ui/format.js';
import { Failure, Stored } from '../ui/parts.js';
import { prefixOf } from '../ui/patterns.js';
import { useLoad } from '../ui/use-load.js';

interface DeleteMatchingProps {
  readonly db: Database;
  readonly filter: KeyFilter;
  onClose(): void;
}

export function DeleteMatching(props: DeleteMatchingProps): VNode {
  // The browser's Back button can change the filter while this dialog is open.
  const [{ db, filter }] = useState(props);
  const [removed, setRemoved] = useState<number | undefined>(undefined);
  const [deletion] = useState(() => new AbortController());
  useEffect(() => () => deletion.abort(), [deletion]);
  const counting = useLoad<number>(async (signal, show) => {
    let total = 0;
    for await (const keys of scanAll(db, filter, signal)) {
      total += keys.length;
      show(total);
    }
    return total;
  }, []);
  const confirm = async (): Promise<void> => {
    const { signal } = deletion;
    for await (const keys of scanAll(db, filter, signal)) {
      for (const group of inRequests(keys)) {
        const deleted = Number(await db.run(['UNLINK', ...group], { signal }));
        setRemoved((before = 0) => before + deleted);
      }
    }
  };
  const keys = counted(counting.value ?? 0, 'key');
  const { prefix, search, type } = filter;
  return (
    <Dialog
      title="Delete matching keys"
      action={counting.isLoading ? 'Counting…' : `Delete ${keys}`}
      isDangerous
      isDisabled={counting.isLoading || !counting.value}
      confirm={confirm}
      onClose={props.onClose}
    >
      <p>
        Deletes every {type} key of db {db.index}
        {prefix !== '' && (
          <>
            {prefixOf(prefix) === undefined ? ' that matches ' : ' that starts with '}
            <Stored text={prefix} />
          </>
        )}
        {search !== '' && (
          <>
            {prefix === '' ? ' that' : ' and'} contains <Stored text={search} />
          </>
        )}
        . This cannot be undone.
      </p>
      <output class="figure">
        {keys}
        <small>{counting.isLoading ? 'so far' : 'found'}</small>
      </output>
      {removed !== undefined && (
        <p class="muted">
          {counted(removed, 'key')} deleted. Closing this dialog stops the deletion.
        </p>
      )}
      <Failure error={counting.error} />
    </Dialog>
  );
}
