/** Formats a reply as `redis-cli` does, except that UTF-8 text stays readable. */
import { bytesOf, isList, type Reply } from '../api/execute.js';
import { type Bytes, readable, visible } from '../ui/bytes.js';

/** Only this many characters are kept, because a browser takes seconds to lay out megabytes. */
const CHARACTERS_MAX = 100_000;
const escapes: Readonly<Record<Bytes, string>> = { '\n': 'n', '\r': 'r', '\t': 't' };

function quoted(bytes: Bytes): string {
  const shown = bytes.slice(0, CHARACTERS_MAX);
  return `"${readable(shown.replace(/["\\\n\r\t]/g, (byte) => `\\${escapes[byte] ?? byte}`))}"`;
}

function scalarText(reply: Exclude<Reply, readonly Reply[]>, isStatus: boolean): string {
  if (reply === null) return '(nil)';
  if (typeof reply === 'boolean') return `(${reply})`;
  if (typeof reply === 'number')
    return `(${Number.isInteger(reply) ? 'integer' : 'double'}) ${reply}`;
  if (typeof reply === 'string')
    return isStatus ? visible(reply) : quoted(bytesOf(reply.slice(0, CHARACTERS_MAX)));
  if ('error' in reply) return `(error) ${visible(reply.error.message)}`;
  if ('integer' in reply) return `(integer) ${reply.integer}`;
  return 'double' in reply ? `(double) ${reply.double}` : quoted(bytesOf(reply));
}

/** Puts `label` before the first line, and indents the others to match. */
function* labelled(label: string, lines: Iterable<string>): Generator<string> {
  let start = label;
  for (const line of lines) {
    yield start + line;
    start = ' '.repeat(label.length);
  }
}

function* linesOf(reply: Reply, isStatus = false): Generator<string> {
  const numbered = (at: number, count: number, mark: string): string =>
    `${String(at + 1).padStart(String(count).length)}${mark} `;
  if (isList(reply)) {
    if (reply.length === 0) yield '(empty array)';
    for (const [at, item] of reply.entries()) {
      yield* labelled(numbered(at, reply.length, ')'), linesOf(item));
    }
  } else if (typeof reply === 'object' && reply !== null && 'map' in reply) {
    if (reply.map.length === 0) yield '(empty hash)';
    for (const [at, [name, value]] of reply.map.entries()) {
      const label = `${numbered(at, reply.map.length, '#')}${[...linesOf(name)].join(' ')} => `;
      yield* labelled(label, linesOf(value));
    }
  } else {
    yield scalarText(reply, isStatus);
  }
}

/** JSON does not tell a status from a string, so the caller says which the command returns. */
export function replyText(reply: Reply, isStatus: boolean): string {
  let text = '';
  for (const line of linesOf(reply, isStatus)) {
    text += text === '' ? line : `\n${line}`;
    if (text.length > CHARACTERS_MAX) {
      return `${text.slice(0, CHARACTERS_MAX)}\n(the rest of this reply is not shown)`;
    }
  }
  return text;
}
