/** Shows a string of many megabytes, of which it loads only one part at a time. */
import type { VNode } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Database } from '../api/execute.js';
import { type KeyState, readRange, WHOLE_BYTES_MAX } from '../api/keys.js';
import { arrayOf, type Bytes } from '../ui/bytes.js';
import { saveFile } from '../ui/download.js';
import { count } from '../ui/format.js';
import { Failure, onFields } from '../ui/parts.js';
import { useLoad } from '../ui/use-load.js';
import { Pager } from './pager.js';
import { PART_BYTES, StringValue } from './string-value.js';

/** The number of UTF-8 continuation bytes at the start. A character has at most three. */
function continuation(bytes: Bytes): number {
  return /^[\x80-\xbf]{0,3}/.exec(bytes)![0].length;
}

export function LargeValue({ db, shown }: { db: Database; shown: KeyState }): VNode {
  const [part, setPart] = useState(0);
  const partCount = Math.ceil(shown.bytes / PART_BYTES);
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    input.current!.value = String(part + 1);
  }, [part]);
  const { value, error } = useLoad(
    async (signal) => {
      const start = part * PART_BYTES;
      const bytes = await readRange(db, shown, { start, length: PART_BYTES + 3 }, signal);
      // A character that crosses the border of two parts is shown in the first.
      const first = part === 0 ? 0 : continuation(bytes);
      const end = PART_BYTES + continuation(bytes.slice(PART_BYTES));
      return { start: start + first, bytes: bytes.slice(first, end) };
    },
    [part],
  );
  return (
    <>
      <form class="row fields" onSubmit={onFields((field) => setPart(Number(field('part')) - 1))}>
        <label>
          Part, of {count(partCount)}
          <input ref={input} name="part" type="number" min={1} max={partCount} required />
        </label>
        <button type="submit">Go</button>
        <span class="grow" />
        <Download db={db} shown={shown} />
      </form>
      <Pager
        label="part"
        previous={part > 0 ? () => setPart(part - 1) : undefined}
        next={part + 1 < partCount ? () => setPart(part + 1) : undefined}
      >
        {value && `${count(value.bytes.length)} bytes from offset ${count(value.start)}`}
      </Pager>
      <Failure error={error} />
      {value && <StringValue value={value.bytes} start={value.start} />}
    </>
  );
}

function Download({ db, shown }: { db: Database; shown: KeyState }): VNode {
  const [run] = useState(() => new AbortController());
  useEffect(() => () => run.abort(), [run]);
  const [state, setState] = useState<{ isBusy?: boolean; error?: unknown }>({});
  const download = async (): Promise<void> => {
    const parts: BlobPart[] = [];
    for (let start = 0; start < shown.bytes; start += WHOLE_BYTES_MAX) {
      const range = { start, length: WHOLE_BYTES_MAX };
      parts.push(arrayOf(await readRange(db, shown, range, run.signal)));
    }
    saveFile(new Blob(parts), `${shown.key.slice(0, 100).replace(/[^\w-]/g, '_')}.bin`);
  };
  const start = (): void => {
    if (state.isBusy) return;
    setState({ isBusy: true });
    download().then(
      () => setState({}),
      (error: unknown) => setState({ error }),
    );
  };
  return (
    <>
      <button type="button" aria-disabled={state.isBusy === true} onClick={start}>
        {state.isBusy ? 'Downloading…' : 'Download'}
      </button>
      <Failure error={state.error} />
    </>
  );
}
