/**
 * Identifies the holder of a lock. The lock's key stores the holder's id. In an election, the id is
 * followed by a space and the candidate's name.
 */
import type { ChangeKind } from '@cashe/codec';

/** The length of a holder's id, which is that of a UUID. */
export const HOLDER_ID_CHARACTERS = 36;
export const CANDIDATE_BYTES_MAX = 256;

/** The lock's value and revision as last observed. `holder` is undefined if the lock was free. */
export interface HolderState {
  readonly holder: string | undefined;
  readonly revision: number;
}

export type LockEvent<V> =
  | { readonly kind: 'set'; readonly revision: number; readonly value: V }
  | { readonly kind: Exclude<ChangeKind, 'set'>; readonly revision: number }
  | { readonly kind: 'gap' }
  | { readonly kind: 'invalid'; readonly revision: number };

/** What locks need of a watch on their key. See `Watching`. */
export interface LockWatch<V> extends AsyncIterable<LockEvent<V>> {
  readonly ready: Promise<void>;
  readonly silentMs: number;
  [Symbol.asyncDispose](): PromiseLike<void>;
}

export function holderValue(id: string, candidate: string): string {
  return `${id} ${candidate}`;
}

export function candidateOf(holder: string | undefined): string | undefined {
  return holder?.slice(HOLDER_ID_CHARACTERS + 1);
}

/** Yields the current holder's name and each change, until the watch ends. Closes the watch. */
export async function* followHolder(
  changes: LockWatch<string>,
  read: () => Promise<HolderState>,
  stop: AbortSignal,
): AsyncIterableIterator<string | undefined> {
  try {
    await changes.ready;
    let seen = await read();
    if (stop.aborted) return;
    yield candidateOf(seen.holder);
    for await (const event of changes) {
      if (event.kind !== 'gap' && event.revision <= seen.revision) continue;
      const { holder } = seen;
      seen = event.kind === 'gap' || event.kind === 'invalid' ? await read() : stateAfter(event);
      // An aborted read returns no holder, which must not be reported as "no leader".
      if (stop.aborted) return;
      // Renewals rewrite the same value, and are not a change of leader.
      if (seen.holder !== holder) yield candidateOf(seen.holder);
    }
  } finally {
    await changes[Symbol.asyncDispose]();
  }
}

function stateAfter(event: Exclude<LockEvent<string>, { kind: 'gap' }>): HolderState {
  return { holder: event.kind === 'set' ? event.value : undefined, revision: event.revision };
}
