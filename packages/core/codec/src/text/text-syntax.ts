/**
 * Syntax checks for JSON and YAML input. The parsers' own error messages are not passed on
 * unchanged, because they quote the input, which may hold secrets. Errors from JSON.parse also
 * often lack a position.
 */
import { decodeText, fromCodeUnits, lineAt, TextInputError } from './text-input.js';

/**
 * Maximum nesting depth, far above what real input needs. It bounds the parsers' memory and stack
 * use.
 */
const DEPTH_MAX = 64;
const tooDeep = `is nested more than ${DEPTH_MAX} levels deep`;

/** Throws TextInputError unless the text is JSON of limited depth. */
export function checkJson(text: string): void {
  new JsonChecker(text).check();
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

/** Like decodeText, but accepts any 8-bit encoding in YAML comments. */
export function decodeYaml(bytes: Uint8Array, { Lexer }: Pick<YamlLibrary, 'Lexer'>): string {
  try {
    return decodeText(bytes);
  } catch {
    // Try again with blank comments, so that an error names a line that matters.
  }
  const blanked = Uint8Array.from(bytes);
  let at = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf ? 3 : 0;
  const source = fromCodeUnits(bytes.subarray(at)).replaceAll(/\r(?!\n)/g, '\n');
  // UTF-16 and binary data are not lexed.
  if (source.includes('\0')) return decodeText(bytes);
  let isScalar = false;
  for (const token of new Lexer().lex(source)) {
    const isMarker: boolean = !isScalar && LEXER_MARKERS.includes(token);
    if (!isScalar && token.startsWith('#')) blanked.fill(0x20, at + 1, at + token.length);
    if (!isMarker) at += token.length;
    isScalar = isMarker && token === SCALAR_MARKER;
  }
  return decodeText(blanked);
}

/** The lexer announces a scalar with this token. None of its markers is in the source. */
const SCALAR_MARKER = '\x1f';
const LEXER_MARKERS: readonly string[] = ['\x02', '\x18', SCALAR_MARKER];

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

class JsonChecker {
  readonly #text: string;
  readonly #literal = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
  readonly #escape = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  check(): void {
    if (this.#peek() === '') throw new TextInputError('is empty: expected JSON');
    this.#value(1);
    if (this.#peek() !== '') this.#expected('the end after one value');
  }

  #value(depth: number): void {
    const first = this.#peek();
    if (first === '"') this.#string();
    else if (first === '[') this.#collection(']', depth);
    else if (first === '{') this.#collection('}', depth);
    else if (!this.#match(this.#literal)) this.#expected('a value');
  }

  #collection(end: ']' | '}', depth: number): void {
    if (depth > DEPTH_MAX) throw new TextInputError(tooDeep, lineAt(this.#text, this.#at));
    this.#at += 1;
    if (this.#take(end)) return;
    for (;;) {
      if (end === '}') this.#name();
      this.#value(depth + 1);
      if (this.#take(end)) return;
      if (!this.#take(',')) this.#expected(`, or ${end}`);
      const comma = this.#at - 1;
      if (this.#peek() === end) this.#fail('trailing commas are not allowed', comma);
    }
  }

  #name(): void {
    if (this.#peek() !== '"') this.#expected('a name in double quotes');
    this.#string();
    if (!this.#take(':')) this.#expected('a colon after the name');
  }

  #string(): void {
    const start = this.#at;
    this.#at += 1;
    for (;;) {
      const char = this.#text.charAt(this.#at);
      if (char === '"') break;
      if (char === '' || char === '\n' || char === '\r') {
        this.#fail('the string has no closing quote on its line', start);
      }
      if (char < ' ') this.#fail('tabs and control characters in a string must be escaped');
      if (char !== '\\') this.#at += 1;
      else if (!this.#match(this.#escape)) this.#fail('invalid escape; write a backslash as \\\\');
    }
    this.#at += 1;
  }

  /** Skips whitespace and returns the next character; empty at the end. */
  #peek(): string {
    for (; ; this.#at += 1) {
      const char = this.#text.charAt(this.#at);
      if (char !== ' ' && char !== '\n' && char !== '\r' && char !== '\t') return char;
    }
  }

  #take(char: string): boolean {
    if (this.#peek() !== char) return false;
    this.#at += 1;
    return true;
  }

  #match(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    if (!pattern.test(this.#text)) return false;
    this.#at = pattern.lastIndex;
    return true;
  }

  #expected(what: string): never {
    const char = this.#peek();
    if (char === '') this.#fail(`it ends early: expected ${what}`, this.#text.trimEnd().length);
    if (char === '/' || char === '#') this.#fail('comments are not allowed');
    if (/['\u2018\u2019\u201c-\u201e]/.test(char))
      this.#fail('strings need straight double quotes');
    if (/\s/.test(char)) this.#fail('no-break spaces and other Unicode spaces are not allowed');
    this.#fail(`expected ${what}`);
  }

  #fail(error: string, at: number = this.#at): never {
    const before = this.#text.slice(0, at);
    const column = at - Math.max(before.lastIndexOf('\n'), before.lastIndexOf('\r'));
    throw new TextInputError(`is not JSON: ${error} (column ${column})`, lineAt(this.#text, at));
  }
}
