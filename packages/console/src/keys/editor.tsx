/** The dialog that creates a string or replaces the revision that is shown. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { type KeyState, writeKey } from '../api/keys.js';
import { bytesOfHex, hexOf, textOf } from '../ui/bytes.js';
import { Dialog } from '../ui/dialog.js';
import { Stored } from '../ui/parts.js';

interface EditorProps {
  readonly api: Api;
  /**
   * The key to edit. If undefined, the dialog creates a key, with `prefix` prefilled as its name.
   */
  readonly shown: KeyState | undefined;
  readonly prefix?: string;
  onSaved(key: string): void;
  onClose(): void;
}

/** A larger value, once encoded in base64, would not fit into a `/v1/batch` request. */
export const EDITABLE_BYTES_MAX: number = 1024 * 1024;

export function Editor({ api, shown, prefix = '', onSaved, onClose }: EditorProps): VNode {
  const [ttl, setTtl] = useState('usual');
  const [{ initial, isHex }] = useState(() => {
    const bytes = shown?.value ?? new Uint8Array(0);
    const text = textOf(bytes);
    // Edit a value with control characters as hex: a text area would turn CR into LF, for example.
    const isText = text !== undefined && !/[^\P{Cc}\n\t]/u.test(text);
    return { initial: isText ? text : hexOf(bytes), isHex: !isText };
  });
  const confirm = async (field: (name: string) => string): Promise<void> => {
    const key = shown?.key ?? field('key');
    const value = isHex ? bytesOfHex(field('value')) : new TextEncoder().encode(field('value'));
    let expiry: object = shown ? { keep_ttl: true } : {};
    if (ttl === 'never') expiry = { no_ttl: true };
    if (ttl === 'after') expiry = { ttl_ms: 1000 * Number(field('seconds')) };
    await writeKey(api, { key, value, expiry, shown });
    onSaved(key);
  };
  return (
    <Dialog
      title={shown ? 'Edit key' : 'New key'}
      action="Save"
      confirm={confirm}
      onClose={onClose}
    >
      {shown ? (
        <p>
          Saves only if <Stored text={shown.key} /> is still at revision {shown.revision}.
        </p>
      ) : (
        <label>
          Key
          <input name="key" defaultValue={prefix} required autocomplete="off" />
        </label>
      )}
      <label>
        {isHex ? 'Value in hex' : 'Value'}
        <textarea name="value" defaultValue={initial} spellcheck={false} />
      </label>
      <div class="row">
        <label class="grow">
          Expiry
          <select value={ttl} onInput={(event) => setTtl(event.currentTarget.value)}>
            <option value="usual">{shown ? 'Unchanged' : "The cluster's default"}</option>
            <option value="never">Never</option>
            <option value="after">After a time</option>
          </select>
        </label>
        {ttl === 'after' && (
          <label class="grow">
            Seconds
            <input name="seconds" type="number" min={1} required />
          </label>
        )}
      </div>
    </Dialog>
  );
}
