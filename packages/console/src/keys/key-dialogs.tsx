/** The dialogs that change the selected key as a whole. */
import { sizeText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { hasCode } from '../api/client.js';
import type { Command, Database } from '../api/execute.js';
import {
  expiryCommand,
  type KeyState,
  WHOLE_BYTES_MAX,
  writeIfPresent,
  writeUnlessChanged,
} from '../api/keys.js';
import { Dialog } from '../ui/dialog.js';
import { ValueField, valueIn } from '../ui/fields.js';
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
          A value of more than {sizeText(WHOLE_BYTES_MAX)} cannot be edited here. What you enter
          replaces all {sizeText(shown.bytes)}.
        </p>
      )}
      <ValueField label="Value" name="value" initial={shown.value} />
    </Dialog>
  );
}

/**
 * Writes only to the revision that is shown. A key that is written all the time never has that
 * revision, so after a conflict the user may force the write.
 */
function useForcibleWrite({ db, shown, onDone }: KeyDialogProps): {
  isForced: boolean;
  condition: string;
  write(command: Command): Promise<void>;
} {
  const [isForced, setForced] = useState(false);
  const write = async (command: Command): Promise<void> => {
    try {
      if (isForced) await writeIfPresent(db, shown.key, command);
      else await writeUnlessChanged(db, shown, [command]);
    } catch (error) {
      if (hasCode(error, 'CONFLICT')) setForced(true);
      throw error;
    }
    onDone();
  };
  const condition = isForced
    ? ', whatever it holds now.'
    : ` if it is still at revision ${shown.revision}.`;
  return { isForced, condition, write };
}

export function EditTtl(props: KeyDialogProps): VNode {
  const { key, ttlMs } = props.shown;
  const { isForced, condition, write } = useForcibleWrite(props);
  return (
    <Dialog
      title="Set TTL"
      action={isForced ? 'Save anyway' : 'Save'}
      confirm={(field) => write(expiryCommand(key, ttlIn(field)))}
      onClose={props.onClose}
    >
      <p>
        Sets the TTL of <Name bytes={key} />
        {condition}
      </p>
      <ExpiryFields ttlMs={ttlMs} />
    </Dialog>
  );
}

export function DeleteKey(props: KeyDialogProps): VNode {
  const { key } = props.shown;
  const { isForced, condition, write } = useForcibleWrite(props);
  return (
    <Dialog
      title="Delete key"
      action={isForced ? 'Delete anyway' : 'Delete'}
      isDangerous
      confirm={() => write(['DEL', key])}
      onClose={props.onClose}
    >
      <p>
        Deletes <Name bytes={key} />
        {condition}
      </p>
    </Dialog>
  );
}
