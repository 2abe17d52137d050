/** Counts the keys with a prefix, and deletes them once the user has seen the count. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { Dialog } from '../ui/dialog.js';
import { counted } from '../ui/format.js';
import { Failure, Stored } from '../ui/parts.js';
import { useLoad } from '../ui/use-load.js';
import { SCAN_MS } from './listing.js';

interface DeletePrefixProps {
  readonly api: Api;
  /** Not empty. */
  readonly prefix: string;
  onClose(): void;
}

export function DeletePrefix({ api, prefix, onClose }: DeletePrefixProps): VNode {
  const [removed, setRemoved] = useState<number | undefined>(undefined);
  const [deletion] = useState(() => new AbortController());
  useEffect(() => () => deletion.abort(), [deletion]);
  const counting = useLoad<number>(async (signal, show) => {
    let total = 0;
    let start: string | undefined;
    do {
      const call = { query: { prefix, start, limit: 8192, timeout: SCAN_MS }, signal };
      const page = await api.json<{ count: number; cursor?: string }>('count', call);
      total += page.count;
      start = page.cursor;
      show(total);
    } while (start !== undefined);
    return total;
  }, []);
  const confirm = async (): Promise<void> => {
    let next: string | undefined;
    do {
      const call = { method: 'DELETE', query: { prefix, next }, signal: deletion.signal } as const;
      const page = await api.json<{ removed: number; next?: string }>('keys', call);
      setRemoved((before = 0) => before + page.removed);
      next = page.next;
    } while (next !== undefined);
  };
  const keys = counted(counting.value ?? 0, 'key');
  return (
    <Dialog
      title="Delete prefix"
      action={counting.isLoading ? 'Counting…' : `Delete ${keys}`}
      isDangerous
      isDisabled={counting.isLoading || !counting.value}
      confirm={confirm}
      onClose={onClose}
    >
      <p>
        Deletes every key that starts with <Stored text={prefix} />, whatever the search shows. This
        cannot be undone.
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
