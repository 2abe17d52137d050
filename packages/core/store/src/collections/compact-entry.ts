/**
 * The framing of an entry in the compact layout: a head byte, the lengths of those of its two parts
 * that are texts, as varints, and the parts. The head is `(form * CODES + first) * CODES + second`.
 * A part's code is its length if it is a number, or else TEXT. What the form and the parts mean
 * depends on the collection's type, except that the head VERBATIM stands for an element and its
 * value as two texts.
 */
import { type Bytes, CodecError, type LentValue } from '@cashe/codec';
import { type Layout, NewEntry } from './layout.js';
import {
  checkedLengthEnd,
  LENGTH_BYTES_MAX,
  lengthAt,
  lengthBytes,
  lengthEnd,
  writeLength,
} from './lengths.js';
import { NUMBER_BYTES_MAX } from './numbers.js';

const TEXT: number = NUMBER_BYTES_MAX + 1;
const CODES: number = TEXT + 1;
const VERBATIM_FORM = 2;
const VERBATIM: number = VERBATIM_FORM * CODES * CODES;
/** A new entry's parts are written from this offset on, after room for its head and lengths. */
export const PARTS_START: number = 1 + 2 * LENGTH_BYTES_MAX;

const tableOf = (entryOf: (head: number) => number): Uint8Array =>
  Uint8Array.from({ length: 256 }, (_, head) => entryOf(head));
const forms = tableOf((head) => Math.floor(head / (CODES * CODES)));
const firstCodes = tableOf((head) => (head < VERBATIM ? Math.floor(head / CODES) % CODES : TEXT));
const secondCodes = tableOf((head) => (head < VERBATIM ? head % CODES : TEXT));
const textCounts = tableOf(
  (head) => Number(firstCodes[head] === TEXT) + Number(secondCodes[head] === TEXT),
);
/** An entry's size without its texts, if their lengths take one byte each. */
const fixedBytes = tableOf(
  (head) => 1 + textCounts[head]! + (firstCodes[head]! % TEXT) + (secondCodes[head]! % TEXT),
);

/** The location of an entry's parts. Each owner reuses one instance. */
export class Parts {
  form = 0;
  isFirstText = false;
  isSecondText = false;
  start = 0;
  middle = 0;
  end = 0;

  get isVerbatim(): boolean {
    return this.form === VERBATIM_FORM;
  }

  read(run: Uint8Array, entry: number): this {
    const head = run[entry]!;
    let first = firstCodes[head]!;
    let second = secondCodes[head]!;
    let at = entry + 1;
    this.form = forms[head]!;
    this.isFirstText = first === TEXT;
    this.isSecondText = second === TEXT;
    if (first === TEXT) {
      first = run[at]! < 0x80 ? run[at]! : lengthAt(run, at);
      at = lengthEnd(run, at);
    }
    if (second === TEXT) {
      second = run[at]! < 0x80 ? run[at]! : lengthAt(run, at);
      at = lengthEnd(run, at);
    }
    this.start = at;
    this.middle = at + first;
    this.end = at + first + second;
    return this;
  }

  /** Like `read`, but throws a CodecError unless the framing is well-formed. */
  readChecked(run: Uint8Array, entry: number): this {
    const head = run[entry]!;
    if (head > VERBATIM) throw new CodecError('an element of a collection has an unknown form');
    for (let at = entry + 1, left = textCounts[head]!; left > 0; left--) {
      at = checkedLengthEnd(run, at);
    }
    if (this.read(run, entry).end <= run.length) return this;
    throw new CodecError('an element of a collection is truncated');
  }
}

const skipped = new Parts();

/**
 * Passes at most `count` entries that start before `end`. Returns the offset after them, or if
 * `isCounting` their number.
 */
export function pass(
  run: Uint8Array,
  entry: number,
  count: number,
  end: number,
  isCounting: boolean,
): number {
  let at = entry | 0;
  let left = count | 0;
  while (left > 0 && at < end) {
    const head = run[at]!;
    const fixed = fixedBytes[head]!;
    const texts = textCounts[head]!;
    if (texts === 0) {
      // Numbers mostly have the same length, and testing for that lets the CPU run ahead.
      do at += fixed;
      while (--left > 0 && at < end && run[at] === head);
    } else {
      const first = run[at + 1]!;
      const second = texts === 1 ? 0 : run[at + 2]!;
      at = (first | second) < 0x80 ? at + fixed + first + second : skipped.read(run, at).end;
      left--;
    }
  }
  return isCounting ? count - left : at;
}

/** Collects the two parts of a new entry. Each owner reuses one instance. */
export class EntryBuilder {
  readonly buffer: Uint8Array;
  /** Where the next part is to be written. */
  end: number = PARTS_START;
  private head = 0;
  private firstBytes = 0;

  constructor(partsBytesMax: number) {
    this.buffer = new Uint8Array(PARTS_START + partsBytesMax);
  }

  /** Starts an entry whose first part has been written from PARTS_START up to `end`. */
  begin(end: number, isText: boolean): this {
    this.firstBytes = end - PARTS_START;
    this.head = CODES * (isText ? TEXT : this.firstBytes);
    this.end = end;
    return this;
  }

  /** Finishes the entry with a number, which has been written up to `end`. */
  withNumber(layout: Layout, form: number, end: number): NewEntry {
    const head = form * CODES * CODES + this.head + end - this.end;
    return new NewEntry(layout, this.buffer, this.frame(head, 0), end, '', '');
  }

  /** Finishes the entry with a text: what has been written up to `end`, then `rest`. */
  withText(layout: Layout, form: number, end: number, rest: LentValue): NewEntry {
    const head = form * CODES * CODES + this.head + TEXT;
    const start = this.frame(head, end - this.end + rest.length);
    return new NewEntry(layout, this.buffer, start, end, '', rest);
  }

  verbatim(layout: Layout, element: Bytes, value: LentValue): NewEntry {
    this.firstBytes = element.length;
    const start = this.frame(VERBATIM, value.length);
    return new NewEntry(layout, this.buffer, start, PARTS_START, element, value);
  }

  /** Writes the head and the lengths just before the parts, and returns their start. */
  private frame(head: number, secondBytes: number): number {
    const { buffer, firstBytes } = this;
    let at = PARTS_START;
    if (secondCodes[head] === TEXT) {
      at -= lengthBytes(secondBytes);
      writeLength(buffer, at, secondBytes);
    }
    if (firstCodes[head] === TEXT) {
      at -= lengthBytes(firstBytes);
      writeLength(buffer, at, firstBytes);
    }
    buffer[at - 1] = head;
    return at - 1;
  }
}
