/** Stands in for an empty list of keys. */
import type { VNode } from 'preact';
import { SignInLink } from '../ui/parts.js';

interface NoKeysProps {
  readonly db: number;
  readonly isFiltered: boolean;
  /** Whether the user may read all keys. Undefined until that is known. */
  readonly seesAll: boolean | undefined;
}

export function NoKeys({ db, isFiltered, seesAll }: NoKeysProps): VNode {
  if (isFiltered) return <p class="empty">No key that you may read matches.</p>;
  if (seesAll) return <p class="empty">Database {db} is empty.</p>;
  if (seesAll === undefined) return <p class="empty">No key was found.</p>;
  return (
    <p class="empty">
      Database {db} has no key that you may read. <SignInLink />
    </p>
  );
}
