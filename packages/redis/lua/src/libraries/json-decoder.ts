/** `cjson.decode`. It accepts what Lua CJSON does, and reports errors in its words. */
import { type Bytes, binaryOfText } from '@cashe/codec';
import type { JsonSettings } from '../script-run.js';
import type { State } from '../wasm/api.js';
import type { Lua } from '../wasm/lua.js';
import { markArray } from './table-shape.js';

const STEPS_PER_TOKEN = 1;
const STEPS_PER_TEXT = 4;
const STEPS_PER_TABLE = 3;
const STEPS_PER_NUMBER = 4;
const SCANNED_BYTES_PER_STEP = 32;
const punctuation: Readonly<Record<string, string>> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ':': 'T_COLON',
  ',': 'T_COMMA',
  '\0': 'T_END',
};
/** The punctuation tokens by character code, which is much faster to look up. */
const punctuationOfCode = Array.from(
  { length: 256 },
  (_, code) => punctuation[String.fromCharCode(code)],
);
/** An integer of up to this many digits is exact when it is accumulated in a double. */
const INTEGER_DIGITS_MAX = 15;
const escapes: Readonly<Record<string, string>> = {
  '"': '"',
  '\\': '\\',
  '/': '/',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
};
const literals = ['true', 'false', 'null'] as const;
/** What C's `strtod` accepts, except for hexadecimal fractions. */
const NUMBER = /[+-]?(?:0x[\da-f]+|inf(?:inity)?|nan|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)/iy;
const NONSTANDARD_NUMBER = /^(?:\+|-?(?:0[x\d]|[in]))/i;
const UNICODE_ESCAPE = /^\\u(?:d[89ab][\da-f]{2}\\ud[c-f][\da-f]{2}|(?!d[89a-f])[\da-f]{4})/i;

export class JsonDecoder {
  readonly #lua: Lua;
  readonly #L: State;
  readonly #text: Bytes;
  readonly #settings: Readonly<JsonSettings>;
  /** Where the text is in Lua's memory. It stays on the stack, so it is not collected. */
  readonly #address: number;
  #at = 0;
  /** The name of the current token, or a description of what is wrong with it. */
  #token = '';
  #tokenStart = 0;
  /** Null for a string without escapes, which is pushed straight from the text. */
  #value: Bytes | number | boolean | null = null;

  /** The text is the string at the bottom of the stack. */
  constructor(lua: Lua, L: State, settings: Readonly<JsonSettings>) {
    this.#lua = lua;
    this.#L = L;
    this.#text = lua.checkString(L, 1);
    this.#address = lua.locate(L, 1);
    this.#settings = settings;
  }

  /** Decodes the whole text and pushes its value. */
  decode(): void {
    const text = this.#text;
    if (text.length >= 2 && (text[0] === '\0' || text[1] === '\0')) {
      this.#lua.raise(this.#L, 'JSON parser does not support UTF-16 or UTF-32');
    }
    this.#lua.charge(STEPS_PER_TEXT + text.length / SCANNED_BYTES_PER_STEP);
    this.#next();
    this.#pushValue(0);
    if (this.#next() !== 'T_END') this.#fail('the end');
  }

  #pushValue(depth: number): void {
    const { api } = this.#lua;
    const L = this.#L;
    const token = this.#token;
    if (token === 'T_STRING') this.#pushString();
    else if (token === 'T_NUMBER') api.lua_pushnumber(L, this.#value as number);
    else if (token === 'T_BOOLEAN') api.lua_pushboolean(L, Number(this.#value));
    else if (token === 'T_NULL') api.lua_pushlightuserdata(L, 0);
    else if (token === 'T_OBJ_BEGIN') this.#pushTable(depth + 1, 'T_OBJ_END');
    else if (token === 'T_ARR_BEGIN') this.#pushTable(depth + 1, 'T_ARR_END');
    else this.#fail('value');
  }

  #pushTable(depth: number, end: 'T_OBJ_END' | 'T_ARR_END'): void {
    const lua = this.#lua;
    const L = this.#L;
    const isObject = end === 'T_OBJ_END';
    if (depth > this.#settings.decodeDepthMax) {
      lua.raise(L, `Found too many nested data structures (${depth}) at character ${this.#at}`);
    }
    lua.charge(STEPS_PER_TABLE);
    lua.reserve(L, 4);
    lua.api.lua_createtable(L, 0, 0);
    if (!isObject && this.#settings.marksArrays) markArray(lua, L);
    if (this.#next() === end) return;
    for (let index = 1; ; index++) {
      if (isObject) this.#pushKey();
      this.#pushValue(depth);
      if (isObject) lua.api.lua_rawset(L, -3);
      else lua.api.lua_rawseti(L, -2, index);
      const token = this.#next();
      if (token === end) return;
      if (token !== 'T_COMMA') this.#fail(`comma or ${isObject ? 'object' : 'array'} end`);
      this.#next();
    }
  }

  #pushKey(): void {
    if (this.#token !== 'T_STRING') this.#fail('object key string');
    this.#pushString();
    if (this.#next() !== 'T_COLON') this.#fail('colon');
    this.#next();
  }

  #pushString(): void {
    const start = this.#tokenStart + 1;
    if (this.#value !== null) this.#lua.pushString(this.#L, this.#value as Bytes);
    else this.#lua.api.lua_pushlstring(this.#L, this.#address + start, this.#at - 1 - start);
  }

  #next(): string {
    const text = this.#text;
    this.#lua.charge(STEPS_PER_TOKEN);
    while (isSpace(text.charCodeAt(this.#at))) this.#at++;
    this.#tokenStart = this.#at;
    const code = this.#at < text.length ? text.charCodeAt(this.#at) : 0;
    let token = punctuationOfCode[code];
    if (token !== undefined) this.#at++;
    else if (code === 0x22) token = this.#scanString();
    else token = this.#scanInteger() ?? this.#scanWord(text[this.#at]!);
    this.#token = token;
    return token;
  }

  /** Scans the commonest kind of number: a few digits, without a leading zero, and then `,]}`. */
  #scanInteger(): string | undefined {
    const text = this.#text;
    const start = this.#at;
    const limit = Math.min(start + INTEGER_DIGITS_MAX, text.length - 1);
    let value = 0;
    let at = start;
    let code = text.charCodeAt(at);
    for (; at < limit && code >= 0x30 && code <= 0x39; code = text.charCodeAt(++at)) {
      value = value * 10 + (code - 0x30);
    }
    if (at === start || (code !== 0x2c && code !== 0x5d && code !== 0x7d)) return undefined;
    if (at > start + 1 && text[start] === '0') return undefined;
    this.#at = at;
    this.#value = value;
    return 'T_NUMBER';
  }

  #scanWord(first: string): string {
    const text = this.#text;
    for (const literal of literals) {
      if (first !== literal[0] || !text.startsWith(literal, this.#at)) continue;
      this.#at += literal.length;
      this.#value = literal === 'true';
      return literal === 'null' ? 'T_NULL' : 'T_BOOLEAN';
    }
    const isNumeric = first === '-' || (first >= '0' && first <= '9');
    const { decodesInvalidNumbers } = this.#settings;
    if (!isNumeric && (first === '.' || !decodesInvalidNumbers)) return 'invalid token';
    NUMBER.lastIndex = this.#at;
    const number = NUMBER.exec(text)?.[0];
    if (number === undefined)
      return isNumeric || first === '+' ? 'invalid number' : 'invalid token';
    if (!decodesInvalidNumbers && NONSTANDARD_NUMBER.test(number)) return 'invalid number';
    this.#lua.charge(STEPS_PER_NUMBER);
    this.#at += number.length;
    const digits = first === '-' || first === '+' ? number.slice(1) : number;
    const magnitude = digits[0] === 'i' || digits[0] === 'I' ? Infinity : Number(digits);
    this.#value = first === '-' ? -magnitude : magnitude;
    return 'T_NUMBER';
  }

  #scanString(): string {
    const text = this.#text;
    let value = '';
    const start = ++this.#at;
    let copied = start;
    for (let code = text.charCodeAt(copied); code !== 0x22; code = text.charCodeAt(this.#at)) {
      if (code > 0 && code !== 0x5c) {
        this.#at++;
        continue;
      }
      const at = this.#at;
      const decoded = code === 0x5c ? this.#scanEscape() : undefined;
      if (decoded === undefined) {
        this.#tokenStart = at;
        if (code !== 0x5c) return 'unexpected end of string';
        return text[at + 1] === 'u' ? 'invalid unicode escape code' : 'invalid escape code';
      }
      value += text.slice(copied, at) + decoded;
      copied = this.#at;
    }
    this.#value = copied === start ? null : value + text.slice(copied, this.#at);
    this.#at++;
    return 'T_STRING';
  }

  #scanEscape(): Bytes | undefined {
    const letter = this.#text[this.#at + 1] ?? '';
    this.#lua.charge(letter === 'u' ? 10 : 0.6);
    if (letter !== 'u') {
      this.#at += 2;
      return escapes[letter];
    }
    const sequence = UNICODE_ESCAPE.exec(this.#text.slice(this.#at, this.#at + 12))?.[0];
    if (sequence === undefined || sequence[7] === 'U') return undefined;
    this.#at += sequence.length;
    return binaryOfText(JSON.parse(`"${sequence}"`) as string);
  }

  #fail(expected: string): never {
    const found = `${this.#token} at character ${this.#tokenStart + 1}`;
    return this.#lua.raise(this.#L, `Expected ${expected} but found ${found}`);
  }
}

function isSpace(code: number): boolean {
  return code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09;
}
