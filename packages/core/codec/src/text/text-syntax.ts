/**
 * Parses JSON input, and checks YAML input. The parsers' own error messages are not passed on
 * unchanged, because they quote the input, which may hold secrets.
 */
import { lineAt, TextInputError } from './text-input.js';

/**
 * Maximum nesting depth, far above what real input needs. It bounds the parsers' memory and stack
 * use.
 */
const DEPTH_MAX = 64;
const tooDeep = `is nested more than ${DEPTH_MAX} levels deep`;

/** Throws TextInputError unless the text is JSON of limited depth. */
export function parseJson(
  text: string,
  revive?: (name: string, value: unknown) => unknown,
): unknown {
  checkJsonDepth(text);
  try {
    return JSON.parse(text, revive);
  } catch (error) {
    if ((error as Error).name !== 'SyntaxError') throw error;
    throw jsonError((error as Error).message, text);
  }
}

/** Deep JSON parses 100 times slower and stalls the event loop, so this runs first. */
function checkJsonDepth(text: string): void {
  let depth = 0;
  for (let at = 0; at < text.length; at += 1) {
    const char = text[at];
    if (char === '"') at = endOfString(text, at);
    else if (char === ']' || char === '}') depth -= 1;
    else if ((char === '[' || char === '{') && ++depth > DEPTH_MAX) {
      throw new TextInputError(tooDeep, lineAt(text, at));
    }
  }
}

function endOfString(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text[at - 1 - backslashes] === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return at;
  }
  return text.length;
}

/** V8's message has either a position, or an excerpt that begins 10 characters before the error. */
function jsonError(message: string, text: string): TextInputError {
  if (text.trim() === '') return new TextInputError('is empty: expected JSON');
  const notJson = (cause: string, at: number): TextInputError =>
    new TextInputError(`is not JSON: ${cause}`, at < 0 ? undefined : lineAt(text, at));
  if (message.startsWith('Unexpected end')) return notJson('it ends early', text.trimEnd().length);
  const hint = ' (JSON has no comments or trailing commas, and needs straight double quotes)';
  const [, cause, position] = /^([^"]*?)(?: in JSON)? at position (\d+)/.exec(message) ?? [];
  if (cause) return notJson(cause.startsWith('Expected') ? cause + hint : cause, Number(position));
  const [, excerpt] = /^Unexpected token '.', \.{3}"(.*)"\.* is not/s.exec(message) ?? [];
  const at = excerpt === undefined ? -1 : text.indexOf(excerpt) + 10;
  return notJson(`Unexpected character${hint}`, at);
}

/** The part of the `yaml` package that this file uses; this package cannot import it. */
interface YamlLibrary {
  readonly Lexer: new () => { lex(source: string): Iterable<string> };
  readonly Parser: new () => {
    readonly stack: readonly unknown[];
    readonly offset: number;
    next(token: string): Iterable<unknown>;
  };
}

/** Throws TextInputError at the first level of nesting that is over the limit. */
export function checkYamlDepth(text: string, { Lexer, Parser }: YamlLibrary): void {
  const parser = new Parser();
  for (const token of new Lexer().lex(text)) {
    Array.from(parser.next(token));
    if (parser.stack.length > DEPTH_MAX) {
      throw new TextInputError(tooDeep, lineAt(text, parser.offset));
    }
  }
}

/** Strips the quoted input, which may hold secrets, from an error message of the `yaml` package. */
export function yamlError(message: string): string {
  if (message.startsWith('Source contains multiple documents')) {
    return 'it has more than one document';
  }
  return message.replace(/(?<=[a-z)]): .*$|\n.*$/s, '');
}
