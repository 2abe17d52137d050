/** The dialog that adds, edits or removes one element of a collection. */
import type { VNode } from 'preact';
import type { Element } from '../api/collections.js';
import { type CollectionKey, changeElement, elementNouns } from '../api/elements.js';
import type { Database } from '../api/execute.js';
import { Dialog } from '../ui/dialog.js';
import { Clipped, type Field, Name } from '../ui/parts.js';
import { ElementFields, elementIn } from './element-fields.js';
import { ExpiryFields, ttlIn } from './expiry-fields.js';

export interface ElementAction {
  readonly kind: 'Add' | 'Edit' | 'Remove';
  /** Absent for `Add`. */
  readonly element?: Element;
}

interface ElementDialogProps {
  readonly db: Database;
  readonly collection: CollectionKey;
  readonly action: ElementAction;
  onDone(): void;
  onClose(): void;
}

export function ElementDialog(props: ElementDialogProps): VNode {
  const { db, collection, onDone, onClose } = props;
  const { kind, element: shown } = props.action;
  const { key, type } = collection;
  const noun = elementNouns[type];
  const isList = type === 'list';
  const isRemoval = kind === 'Remove';
  const confirm = async (field: Field): Promise<void> => {
    const ttlMs: Element['ttlMs'] = field('expiry') === 'keep' ? 'keep' : ttlIn(field);
    const next = isRemoval ? undefined : { ...elementIn(field, type), ttlMs };
    await changeElement(db, collection, { shown, next });
    onDone();
  };
  return (
    <Dialog
      title={`${kind} ${noun}`}
      action={isRemoval ? 'Remove' : 'Save'}
      isDangerous={isRemoval}
      confirm={confirm}
      onClose={onClose}
    >
      {isRemoval ? (
        <p>
          Removes the {noun}{' '}
          <Clipped bytes={shown?.[isList ? 'value' : 'name'] ?? ''} bytesMax={200} />
          {isList && ` at index ${shown?.name}`} from <Name bytes={key} />.
        </p>
      ) : (
        <ElementFields type={type} shown={shown} />
      )}
      {type === 'hash' && !isRemoval && <ExpiryFields initial={shown ? 'keep' : 'never'} />}
    </Dialog>
  );
}
