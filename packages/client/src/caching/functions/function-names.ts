/**
 * The names of a client's cached functions. Nothing shows what a closure has captured, such as a
 * tenant, so a name has only one definition.
 */
import { createHash } from 'node:crypto';
import { quoted } from '@cashe/codec/api';
import { invalid } from '@cashe/engine/api';
import { randomFraction } from '@cashe/engine/unpatched';

/** A client rejects further names, because it keeps every name until it is closed. */
const NAMES_MAX = 1_048_576;

export class FunctionNames {
  /** The `length` of each name's function. */
  readonly #lengths = new Map<string, number>();

  /**
   * Returns the digest of `code` that ends the keys of the function's results. In development, the
   * code changes while its version does not, so each definition gets new keys.
   */
  define(name: string, length: number, code: readonly string[]): string {
    const earlier = this.#lengths.get(name);
    const isDevelopment = process.env['NODE_ENV'] === 'development';
    if (earlier !== undefined && !isDevelopment) {
      throw invalid(
        `this client already has a cached function or an HTTP cache named ${quoted(name)}: ` +
          'define it once and pass what differs, such as the tenant, as an argument, or give ' +
          'each its own name. If a bundler repeats the module, create the client there too',
      );
    }
    if (earlier === undefined && this.#lengths.size >= NAMES_MAX) {
      throw invalid(
        `a client has at most ${NAMES_MAX} cached functions: pass ids as arguments, not in names`,
      );
    }
    // Redefinitions share their tags. If their lengths differ, 0 (unknown) selects the most tags.
    this.#lengths.set(name, (earlier ?? length) === length ? length : 0);
    const texts = isDevelopment ? [...code, randomFraction()] : code;
    return createHash('sha256').update(JSON.stringify(texts)).digest('base64url').slice(0, 10);
  }

  /** Returns 0 if the length is unknown. */
  lengthOf(name: string): number {
    return this.#lengths.get(name) ?? 0;
  }
}
