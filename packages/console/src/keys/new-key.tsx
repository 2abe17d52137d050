/** The dialog that creates a key of any type. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { addCommand } from '../api/elements.js';
import type { Database } from '../api/execute.js';
import { expiryCommand, isKeyType, type KeyType, writeUnlessChanged } from '../api/keys.js';
import { type Bytes, escaped, unescaped } from '../ui/bytes.js';
import { Dialog } from '../ui/dialog.js';
import { TextField } from '../ui/fields.js';
import type { Field } from '../ui/parts.js';
import { ElementFields, elementIn } from './element-fields.js';
import { ExpiryFields, ttlIn } from './expiry-fields.js';
import { TypeOptions } from './key-filter.js';

interface NewKeyProps {
  readonly db: Database;
  /** Prefilled as the name. */
  readonly prefix: Bytes;
  onCreated(key: Bytes): void;
  onClose(): void;
}

export function NewKey({ db, prefix, onCreated, onClose }: NewKeyProps): VNode {
  const [type, setType] = useState<KeyType>('string');
  const confirm = async (field: Field): Promise<void> => {
    const key = unescaped(field('key'));
    const commands = [addCommand(key, type, elementIn(field, type))];
    if (field('expiry') !== 'default') commands.push(expiryCommand(key, ttlIn(field)));
    await writeUnlessChanged(db, { key }, commands);
    onCreated(key);
  };
  return (
    <Dialog title={`New key in db ${db.index}`} action="Save" confirm={confirm} onClose={onClose}>
      <div class="row fields">
        <TextField label="Key" name="key" defaultValue={escaped(prefix)} required />
        <label>
          Type
          <select
            value={type}
            onInput={({ currentTarget: { value } }) => isKeyType(value) && setType(value)}
          >
            <TypeOptions />
          </select>
        </label>
      </div>
      <p class="hint">In a name, \xNN stands for any byte.</p>
      <ElementFields key={type} type={type} />
      <ExpiryFields initial="default" />
    </Dialog>
  );
}
