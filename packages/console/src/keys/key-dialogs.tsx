/** The dialogs that change the selected key as a whole. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { hasCode } from '../api/client.js';
import type { Database } from '../api/execute.js';
import { type KeyState, setTtl, WHOLE_BYTES_MAX, writeUnlessChanged } from '../api/keys.js';
import { Dialog } from '../ui/dialog.js';
import { ValueField, valueIn } from '../ui/fields.js';
import { size } from '../ui/format.js';
import { type Field, Name } from '../ui/parts.js';
import { ExpiryFields, ttlIn } from './expiry-fields.js';

interface KeyDialogProps {
  readonly db: Database;
  readonly shown: KeyState;
  onDone(): void;
  onClose(): void;
}

export function EditString({ db, shown, onDone, onClose }: KeyDialogProps): VNode {
  const confirm = async (field: Field): Promise<void> => {
    // KEEPTTL also keeps the tags.
    await writeUnlessChanged(db, shown, [['SET', shown.key, valueIn(field, 'value'), 'KEEPTTL']]);
    onDone();
  };
  return (
    <Dialog title="Edit value" action="Save" confirm={confirm} onClose={onClose}>
      <p>
        Saves only if <Name bytes={shown.key} /> is still at revision {shown.revision}.
      </p>
      {shown.value === undefined && (
        <p class="notice warn">
          A value of more than {size(WHOLE_BYTES_MAX)} cannot be edited here. What you enter
          replaces all {size(shown.bytes)}.
        </p>
      )}
      <ValueField label="Value" name="value" initial={shown.value} />
    </Dialog>
  );
}

export function EditTtl({ db, shown, onDone, onClose }: KeyDialogProps): VNode {
  const confirm = (field: Field): Promise<void> => setTtl(db, shown.key, ttlIn(field)).then(onDone);
  return (
    <Dialog title="Set TTL" action="Save" confirm={confirm} onClose={onClose}>
      <p>
        <Name bytes={shown.key} />
      </p>
      <ExpiryFields ttlMs={shown.ttlMs} />
    </Dialog>
  );
}

export function DeleteKey({ db, shown, onDone, onClose }: KeyDialogProps): VNode {
  // A key that is written all the time never has the revision that is shown.
  const [isForced, setForced] = useState(false);
  const confirm = async (): Promise<void> => {
    const command = ['DEL', shown.key];
    try {
      await (isForced ? db.run(command) : writeUnlessChanged(db, shown, [command]));
    } catch (error) {
      if (hasCode(error, 'CONFLICT')) setForced(true);
      throw error;
    }
    onDone();
  };
  return (
    <Dialog
      title="Delete key"
      action={isForced ? 'Delete anyway' : 'Delete'}
      isDangerous
      confirm={confirm}
      onClose={onClose}
    >
      <p>
        Deletes <Name bytes={shown.key} />
        {isForced ? ', whatever it holds now.' : ` if it is still at revision ${shown.revision}.`}
      </p>
    </Dialog>
  );
}
