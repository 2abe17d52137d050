/**
 * Decides which functions share results: those with the same name, version and source text.
 *
 * The text does not show what a closure has captured, such as a tenant. So a client lets only one
 * function object use those results. It rejects the calls of a second, unless that may be the same
 * code from a reloaded module or another bundle, which gets results of its own.
 */
import { createHash } from 'node:crypto';
import { quoted } from '@cashe/codec/api';
import { invalid } from '../core/option-check.js';
import { callSiteOf } from '../platform/call-site.js';
import { randomFraction } from '../platform/unpatched.js';

/** Further functions of a client are not checked. */
const FUNCTIONS_MAX = 65_536;
const CODE_MARK = ':<cashe-code>';

/** The function objects that would share the results with one code id. */
export class Claim {
  /** Ends the keys of the results. */
  readonly codeId: string;
  /** The tag by which an outer result names the code that it was built with. */
  readonly tag: string;
  readonly #name: string;
  /** Weak, because a function may hold a request's objects. */
  #owner: WeakRef<object> | undefined;

  constructor(name: string, codeId: string) {
    this.codeId = codeId;
    this.tag = name + CODE_MARK + codeId;
    this.#name = name;
  }

  /** The first function to be called is the owner. One that only invalidates shares nothing. */
  requireOwner(run: object): void {
    this.#owner ??= new WeakRef(run);
    if (this.#owner.deref() === run) return;
    throw invalid(
      `two cached functions have the name ${quoted(this.#name)} and the same source text, so ` +
        "they would get each other's results: define the function once and pass what differs, " +
        'such as the tenant, as an argument, or give each its own name',
    );
  }
}

/** The latest definition of one code in one file. */
interface Latest {
  readonly claim: Claim;
  readonly run: WeakRef<object>;
  /** Whether the code that has made the definition is still running. A reload comes later. */
  isNew: boolean;
}

export function isCodeTag(tag: string): boolean {
  return tag.includes(CODE_MARK);
}

export class FunctionNames {
  /** By code id, and then by file. */
  readonly #latest = new Map<string, Map<string, Latest>>();
  readonly #tags = new Set<string>();

  /** `method` is the running method that the application has called. */
  claim(name: string, code: string, run: object, method: CallableFunction): Claim {
    const codeId = digestOf(name, code);
    const files = this.#latest.get(codeId) ?? new Map<string, Latest>();
    for (const latest of files.values()) if (latest.run.deref() === run) return latest.claim;
    const site = callSiteOf(method);
    const file = site?.getScriptNameOrSourceURL?.() ?? '';
    const earlier = files.get(file);
    if (earlier && (earlier.isNew || !mayBeReload(site))) return earlier.claim;
    // Other instances have the same bundles, but their reloads are unrelated.
    const copy = earlier ? String(randomFraction()) : file;
    const claim = new Claim(name, files.size === 0 ? codeId : digestOf(codeId, copy));
    if (this.#tags.size >= FUNCTIONS_MAX) return claim;
    const latest: Latest = { claim, run: new WeakRef(run), isNew: true };
    this.#latest.set(codeId, files.set(file, latest));
    this.#tags.add(claim.tag);
    void Promise.resolve().then(() => {
      latest.isNew = false;
    });
    return claim;
  }

  get hasAny(): boolean {
    return this.#tags.size > 0;
  }

  /**
   * Whether a result was built from an inner function that this client does not have. It may have
   * been edited or renamed. If it is only defined on first use, the next load defines it.
   */
  hasUnknownCode(tags: readonly string[]): boolean {
    if (this.#tags.size >= FUNCTIONS_MAX) return false;
    for (const tag of tags) if (isCodeTag(tag) && !this.#tags.has(tag)) return true;
    return false;
  }
}

function digestOf(...texts: string[]): string {
  return createHash('sha256').update(JSON.stringify(texts)).digest('base64url').slice(0, 10);
}

/** A development server wraps each module in a function, which hides the module's top level. */
function mayBeReload(site: Partial<NodeJS.CallSite> | undefined): boolean {
  if (process.env['NODE_ENV'] === 'development') return true;
  return site?.getEnclosingLineNumber?.() === 1 && site.getEnclosingColumnNumber?.() === 1;
}
