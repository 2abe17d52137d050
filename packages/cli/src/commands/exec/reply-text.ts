/** Formats a reply for a terminal. Strings are quoted, so that their content cannot add a line. */
import {
  type Bytes,
  isArrayReply,
  printable,
  quotedBytes,
  type Reply,
  textOfBinary,
} from '@cashe/codec';

export function replyLines(reply: Reply): string[] {
  if (reply === null) return ['(nil)'];
  if (typeof reply === 'string') return [quotedBytes(reply)];
  if (typeof reply !== 'object') return [String(reply)];
  if (isArrayReply(reply)) return numbered(reply.map(replyLines));
  switch (reply.kind) {
    case 'status':
    case 'double':
    case 'bigNumber':
      return [lineOf(reply.text)];
    case 'verbatim':
      return [quotedBytes(reply.text.slice(4))];
    case 'error':
      return [`(error) ${lineOf(reply.text)}`];
    case 'map': {
      const items = reply.items.map(replyLines);
      const names = items.filter((_, at) => at % 2 === 0);
      return numbered(
        names.map((name, at) => labelled(`${name.join(' ')} => `, items[2 * at + 1]!)),
      );
    }
    case 'set':
    case 'push':
      return replyLines(reply.items);
    case 'nullArray':
      return replyLines(null);
  }
}

function lineOf(bytes: Bytes): string {
  return printable(textOfBinary(bytes) ?? quotedBytes(bytes));
}

function numbered(items: readonly (readonly string[])[]): string[] {
  if (items.length === 0) return ['(empty)'];
  const width = String(items.length).length;
  return items.flatMap((lines, at) => labelled(`${String(at + 1).padStart(width)}) `, lines));
}

function labelled(label: string, lines: readonly string[]): string[] {
  return lines.map((line, at) => (at === 0 ? label : ' '.repeat(label.length)) + line);
}
