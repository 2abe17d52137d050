/** Paging by cursors, which lead only forwards. Going back uses the cursors seen so far. */
import type { ComponentChildren, VNode } from 'preact';

interface PagerProps {
  readonly label: string;
  /** The cursors that led to the current page. */
  readonly trail: readonly string[];
  readonly next: string | undefined;
  setTrail(trail: readonly string[]): void;
  readonly children: ComponentChildren;
}

export function Pager({ label, trail, next, setTrail, children }: PagerProps): VNode {
  // A disabled button would lose the focus, so these are only marked as disabled.
  return (
    <div class="row">
      <output class="muted grow">{children}</output>
      <button
        type="button"
        class="small"
        aria-label={`Previous ${label}`}
        aria-disabled={trail.length === 0}
        onClick={() => setTrail(trail.slice(0, -1))}
      >
        Previous
      </button>
      <button
        type="button"
        class="small"
        aria-label={`Next ${label}`}
        aria-disabled={next === undefined}
        onClick={() => next !== undefined && next !== trail.at(-1) && setTrail([...trail, next])}
      >
        Next
      </button>
    </div>
  );
}
