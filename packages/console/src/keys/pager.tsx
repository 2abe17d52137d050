import type { ComponentChildren, VNode } from 'preact';

interface PagerProps {
  readonly label: string;
  /** Undefined on the first page. */
  readonly previous: (() => void) | undefined;
  /** Undefined on the last page. */
  readonly next: (() => void) | undefined;
  readonly children: ComponentChildren;
}

export function Pager({ label, previous, next, children }: PagerProps): VNode {
  // A disabled button would lose the focus, so these are only marked as disabled.
  const button = (title: string, go: (() => void) | undefined): VNode => (
    <button
      type="button"
      class="small"
      aria-label={`${title} ${label}`}
      aria-disabled={go === undefined}
      onClick={() => go?.()}
    >
      {title}
    </button>
  );
  return (
    <div class="row">
      <output class="muted grow">{children}</output>
      {button('Previous', previous)}
      {button('Next', next)}
    </div>
  );
}
