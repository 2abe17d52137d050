/** Shows a string, or a part of one, as text, JSON or hex. */
import { sizeText } from '@cashe/codec/units';
import type { ComponentChildren, VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { type Bytes, hexDump, readable, textOf, visible } from '../ui/bytes.js';
import { indentedJson } from '../ui/json.js';
import { Scroll } from '../ui/parts.js';

type View = 'Text' | 'JSON' | 'Hex';

/** A long value is shown in parts, because a browser takes seconds to lay out megabytes. */
export const PART_BYTES: number = 64 * 1024;

/** `start` is given for a part of a value, and is its offset. */
export function StringValue({ value, start }: { value: Bytes; start?: number }): VNode {
  const [chosen, setChosen] = useState<View | undefined>(undefined);
  // A part can be longer by the rest of a character.
  const [shownBytes, setShownBytes] = useState(PART_BYTES * (start === undefined ? 1 : 2));
  const text = useMemo(() => textOf(value), [value]);
  const json = useMemo(
    () => (text === undefined || start !== undefined ? undefined : indentedJson(text)),
    [text, start],
  );
  const views: View[] = json === undefined ? ['Text', 'Hex'] : ['Text', 'JSON', 'Hex'];
  let view: View = text === undefined ? 'Hex' : 'Text';
  if (json !== undefined && json.length > 1) view = 'JSON';
  if (chosen !== undefined && views.includes(chosen)) view = chosen;
  const content = useMemo((): ComponentChildren => {
    const part = value.slice(0, shownBytes);
    if (view === 'Hex') return hexDump(part, start ?? 0);
    if (view === 'Text') return readable(part, '\n\t');
    let left = shownBytes;
    return json?.flatMap(({ kind, text: word }, at) => {
      if (left <= 0) return [];
      const shown = visible(kind === 'syntax' ? word : word.slice(0, left), '\n');
      left -= word.trim().length;
      return kind === 'syntax' ? (
        shown
      ) : (
        <span key={at} class={`json-${kind}`}>
          {shown}
        </span>
      );
    });
  }, [value, start, json, view, shownBytes]);
  return (
    <>
      <fieldset class="switch" aria-label="View as">
        {views.map((name) => (
          <button
            key={name}
            type="button"
            class="small"
            aria-pressed={name === view}
            onClick={() => setChosen(name)}
          >
            {name}
          </button>
        ))}
      </fieldset>
      <Scroll label="Value" class={view === 'Hex' ? 'value mono hex' : 'value mono'}>
        {value.length === 0 ? <span class="muted">The value is empty.</span> : content}
      </Scroll>
      {shownBytes < value.length && (
        <div class="row">
          <span class="muted grow">
            The first {sizeText(shownBytes)} of {sizeText(value.length)}
          </span>
          <button type="button" class="small" onClick={() => setShownBytes(4 * shownBytes)}>
            Show more
          </button>
        </div>
      )}
    </>
  );
}
