/** The option `ignoreCookies`, and the warning that leads to it. */
import { quoted } from '@cashe/codec/api';
import { type HeaderValues, hasCredentials, textOf } from './rules.js';

/** A cookie's name, or the start of one and a `*`. */
const PATTERN = /^[^\s;,=*]+\*?$/;
/** The warning comes if cookies alone make this many of `WINDOW` requests pass through. */
const BLOCKED_MIN = 36;
const WINDOW = 40;
const NAMES_MAX = 16;
const NAME_LENGTH_MAX = 64;

export function isCookieList(value: unknown): boolean {
  return Array.isArray(value) && value.every((one) => typeof one === 'string' && PATTERN.test(one));
}

export class Cookies {
  readonly #names: ReadonlySet<string>;
  readonly #prefixes: readonly string[];
  #window = { requests: 0, blocked: 0, names: new Set<string>() };
  #hasWarned = false;

  constructor(ignored: readonly string[] = []) {
    this.#names = new Set(ignored);
    this.#prefixes = ignored.filter((one) => one.endsWith('*')).map((one) => one.slice(0, -1));
  }

  /** The headers as the cache sees them. The application still gets all cookies. */
  withoutIgnored(headers: HeaderValues): HeaderValues {
    if (this.#names.size === 0 || headers['cookie'] === undefined) return headers;
    const kept = cookiesOf(headers).filter((cookie) => !this.#isIgnored(cookie));
    return { ...headers, cookie: kept.length === 0 ? undefined : kept.join('; ') };
  }

  #isIgnored(cookie: string): boolean {
    const name = nameOf(cookie);
    const isListed = this.#names.has(name) || this.#prefixes.some((one) => name.startsWith(one));
    // Some parsers find a second cookie after a comma or a space.
    return isListed && !cookie.slice(0, cookie.lastIndexOf('=')).match(/[\s,]/);
  }

  /** Takes the result of `withoutIgnored` for a request that is cached only without credentials. */
  count(headers: HeaderValues): void {
    if (this.#hasWarned) return;
    const window = this.#window;
    if (headers['cookie'] !== undefined && !hasCredentials({ ...headers, cookie: undefined })) {
      window.blocked++;
      for (const name of cookiesOf(headers).map(nameOf)) {
        if (name && window.names.size < NAMES_MAX) window.names.add(name.slice(0, NAME_LENGTH_MAX));
      }
    }
    if (++window.requests < WINDOW) return;
    this.#window = { requests: 0, blocked: 0, names: new Set() };
    if (window.blocked < BLOCKED_MIN || window.names.size === 0) return;
    this.#hasWarned = true;
    const names = Array.from(window.names, (name) => quoted(name)).join(', ');
    process.emitWarning(
      `the HTTP cache passed ${window.blocked} of ${WINDOW} requests through because of the ` +
        `cookies ${names}; list those that no response depends on in \`ignoreCookies\`, but ` +
        'never that of a session',
      { code: 'CASHE_NOT_CACHED' },
    );
  }
}

function cookiesOf(headers: HeaderValues): string[] {
  const cookies = textOf(headers['cookie']).split(';');
  return cookies.map((cookie) => cookie.trim()).filter((cookie) => cookie !== '');
}

/** A cookie without `=` has only a value, which may be a secret. */
function nameOf(cookie: string): string {
  return cookie.slice(0, Math.max(0, cookie.indexOf('=')));
}
