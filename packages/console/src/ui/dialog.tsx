import type { ComponentChildren, VNode } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Failure, type Field, onFields } from './parts.js';

interface DialogProps {
  readonly title: string;
  /** The label of the button that confirms. */
  readonly action: string;
  readonly isDangerous?: boolean;
  readonly isDisabled?: boolean;
  /** The dialog closes if this resolves, and shows the error if it rejects. */
  confirm(field: Field): Promise<unknown>;
  onClose(): void;
  readonly children: ComponentChildren;
}

/** A modal form. The browser keeps the focus inside it, and restores the focus when it closes. */
export function Dialog(props: DialogProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<unknown>(undefined);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const close = (): void => dialog.current?.close();
  const isBlocked = isBusy || props.isDisabled === true;
  const submit = onFields((field) => {
    if (isBlocked) return;
    setBusy(true);
    setError(undefined);
    props.confirm(field).then(close, (failure: unknown) => {
      setError(failure);
      setBusy(false);
    });
  });
  return (
    <dialog ref={dialog} aria-labelledby={titleId} onClose={props.onClose}>
      <form class="stack" onSubmit={submit}>
        <h2 id={titleId}>{props.title}</h2>
        {props.children}
        <Failure error={error} />
        <div class="row buttons">
          <button type="button" onClick={close}>
            {isBusy ? 'Close' : 'Cancel'}
          </button>
          <button
            type="submit"
            class={props.isDangerous ? 'primary danger' : 'primary'}
            aria-disabled={isBlocked}
          >
            {isBusy ? 'Working…' : props.action}
          </button>
        </div>
      </form>
    </dialog>
  );
}
