/** Form fields that several pages share. */
import type { Ref, VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { DATABASE_COUNT } from '../api/execute.js';
import { type Bytes, bytesOfHex, bytesOfText, hexOf, textOf } from './bytes.js';
import { counted } from './format.js';
import { Failure, type Field } from './parts.js';

/** Keeps a phone's keyboard and the browser from changing what is typed. */
export const verbatim = {
  autocomplete: 'off',
  autocapitalize: 'off',
  autocorrect: 'off',
  spellcheck: false,
} as const;

interface TextFieldProps {
  readonly label: string;
  readonly name: string;
  readonly defaultValue?: string;
  readonly placeholder?: string;
  readonly readOnly?: boolean;
  readonly required?: boolean;
  readonly inputRef?: Ref<HTMLInputElement>;
}

export function TextField({ label, inputRef = null, ...input }: TextFieldProps): VNode {
  return (
    <label class="grow">
      {label}
      <input ref={inputRef} {...input} {...verbatim} />
    </label>
  );
}

interface DatabaseSelectProps {
  readonly value?: number;
  /** The number of keys in each database. */
  readonly counts?: readonly number[] | undefined;
  /** Adds an option with an empty value. */
  readonly offersAll?: boolean;
  readonly isDisabled?: boolean;
  onSelect?(db: number): void;
}

export function DatabaseSelect(props: DatabaseSelectProps): VNode {
  const { value, counts, onSelect } = props;
  return (
    <label>
      Database
      <select
        name="db"
        {...(value !== undefined && { value })}
        disabled={props.isDisabled === true}
        onInput={(event) => onSelect?.(Number(event.currentTarget.value))}
      >
        {props.offersAll && <option value="">All</option>}
        {Array.from({ length: DATABASE_COUNT }, (_, db) => (
          <option key={db} value={db}>
            {counts?.[db] ? `db ${db} · ${counted(counts[db], 'key')}` : `db ${db}`}
          </option>
        ))}
      </select>
    </label>
  );
}

/** Returns undefined for bytes that a text area would change or hide: it turns CR into LF. */
function editableText(bytes: Bytes): string | undefined {
  const text = textOf(bytes);
  return text === undefined || /[^\P{Cc}\n\t]/u.test(text) ? undefined : text;
}

interface ValueFieldProps {
  readonly label: string;
  readonly name: string;
  readonly initial?: Bytes | undefined;
  readonly isShort?: boolean;
}

/** Edits any bytes, as text or in hex. `valueIn` reads them. */
export function ValueField({ label, name, initial = '', isShort }: ValueFieldProps): VNode {
  const area = useRef<HTMLTextAreaElement>(null);
  const [[content, startsInHex]] = useState(() => {
    const text = editableText(initial);
    return [text ?? hexOf(initial), text === undefined] as const;
  });
  const [isHex, setHex] = useState(startsInHex);
  const [error, setError] = useState<unknown>(undefined);
  const convert = (): void => {
    const typed = area.current!.value;
    try {
      const converted = isHex ? editableText(bytesOfHex(typed)) : hexOf(bytesOfText(typed));
      if (converted === undefined) throw new Error('These bytes are not plain text.');
      area.current!.value = converted;
      setHex(!isHex);
      setError(undefined);
    } catch (failure) {
      setError(failure);
    }
  };
  return (
    <div class="value-field grow">
      <label>
        {isHex ? `${label} in hex` : label}
        <textarea
          ref={area}
          name={name}
          class={isShort ? 'short' : ''}
          defaultValue={content}
          {...verbatim}
        />
      </label>
      <input type="hidden" name={`${name}-format`} value={isHex ? 'hex' : 'text'} />
      <button type="button" class="link" onClick={convert}>
        {isHex ? 'Edit as text' : 'Edit in hex'}
      </button>
      <Failure error={error} />
    </div>
  );
}

export function valueIn(field: Field, name: string): Bytes {
  return (field(`${name}-format`) === 'hex' ? bytesOfHex : bytesOfText)(field(name));
}
