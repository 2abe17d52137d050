/** Splits a command line into arguments, quoted as in `redis-cli`. */
import { type Bytes, bytesOfText } from '../ui/bytes.js';

const SPACES = /[ \t-\r]*/y;
/** Unquoted text, which a quoted string may end. */
const WORD = /([^ \t\r\n"']*)(?:"((?:\\.|[^"\\])*)"|'((?:\\'|\\(?!')|[^'\\])*)')?(?![^ \t-\r])/sy;
const controls: Readonly<Record<string, Bytes>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

function unquoted(quoted: Bytes): Bytes {
  return quoted.replace(/\\(?:x([0-9a-fA-F]{2})|(.))/gs, (_, hex?: string, character = '') =>
    hex === undefined
      ? (controls[character] ?? character)
      : String.fromCharCode(Number.parseInt(hex, 16)),
  );
}

/** Returns undefined if a quote is not closed, or is closed in the middle of a word. */
export function wordsOf(text: string): Bytes[] | undefined {
  const line = bytesOfText(text);
  const [spaces, word] = [new RegExp(SPACES), new RegExp(WORD)];
  const words: Bytes[] = [];
  while (spaces.test(line) && spaces.lastIndex < line.length) {
    word.lastIndex = spaces.lastIndex;
    const match = word.exec(line);
    if (match === null) return undefined;
    const [, plain = '', double = '', single = ''] = match;
    words.push(plain + unquoted(double) + single.replaceAll("\\'", "'"));
    spaces.lastIndex = word.lastIndex;
  }
  return words;
}
