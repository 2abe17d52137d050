/** The fields for one element of a collection, or for a string. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Element } from '../api/collections.js';
import type { KeyType } from '../api/keys.js';
import { escaped, unescaped } from '../ui/bytes.js';
import { TextField, ValueField, valueIn } from '../ui/fields.js';
import type { Field } from '../ui/parts.js';

const SCORE = /^[+-]?(inf|(\d+\.?\d*|\.\d+)(e[+-]?\d+)?)$/i;

export function ElementFields(props: { type: KeyType; shown?: Element | undefined }): VNode {
  const { type, shown } = props;
  const name = (label: string): VNode => (
    <TextField label={label} name="name" defaultValue={escaped(shown?.name ?? '')} />
  );
  const value = <ValueField label="Value" name="value" initial={shown?.value} />;
  switch (type) {
    case 'string':
      return value;
    case 'hash':
      return (
        <>
          {name('Field')}
          {value}
        </>
      );
    case 'set':
      return name('Member');
    case 'zset':
      return (
        <>
          {name('Member')}
          <TextField label="Score" name="value" defaultValue={shown?.value ?? '0'} required />
        </>
      );
    case 'list':
      return (
        <>
          {value}
          {shown ? <input type="hidden" name="name" value={shown.name} /> : <ListEnd />}
        </>
      );
    case 'stream':
      return <EntryFields />;
  }
}

function ListEnd(): VNode {
  return (
    <label>
      Position
      <select name="name">
        <option value="RPUSH">At the end</option>
        <option value="LPUSH">At the start</option>
      </select>
    </label>
  );
}

function EntryFields(): VNode {
  const [count, setCount] = useState(1);
  return (
    <>
      <TextField label="Id (* takes the next one)" name="name" defaultValue="*" required />
      <input type="hidden" name="count" value={count} />
      {Array.from({ length: count }, (_, at) => (
        <div key={at} class="row pair">
          <TextField label={`Field ${at + 1}`} name={`field${at}`} />
          <ValueField label={`Value ${at + 1}`} name={`value${at}`} isShort />
        </div>
      ))}
      <div class="row">
        <button type="button" class="small" onClick={() => setCount(count + 1)}>
          Add a field
        </button>
        {count > 1 && (
          <button type="button" class="small" onClick={() => setCount(count - 1)}>
            Remove the last field
          </button>
        )}
      </div>
    </>
  );
}

export function elementIn(field: Field, type: KeyType): Element {
  const value = type === 'zset' ? field('value').trim() : valueIn(field, 'value');
  if (type === 'zset' && !SCORE.test(value)) {
    throw new Error('The score must be a number, inf or -inf.');
  }
  const fields = Array.from({ length: Number(field('count')) }, (_, at) => [
    unescaped(field(`field${at}`)),
    valueIn(field, `value${at}`),
  ]);
  return { name: unescaped(field('name')), value, fields: fields.flat() };
}
