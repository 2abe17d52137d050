/**
 * Warns if a client gets two functions for one name and version, because they share their results.
 * It cannot reject the second, which may come from a module that a development server has reloaded.
 */
import { quoted } from '@cashe/codec/api';
import { callSiteOf } from '../platform/call-site.js';

/** Only this many names are checked. */
const NAMES_MAX = 4_096;
/** A program that defines functions in each request may have a name for each user. */
const WARNINGS_MAX = 32;

/** The functions that have had one name since its last reload. */
interface Claims {
  /** Weak, because a function may hold a request's objects. */
  latest: WeakRef<object>;
  firstCalled?: WeakRef<object>;
  readonly text: string;
  readonly file: string | null | undefined;
  /** Whether the code that has made the first claim is still running. A reload comes later. */
  isNew: boolean;
}

export class FunctionNames {
  readonly #claims = new Map<string, Claims>();
  readonly #warnings = new Set<string>();

  /**
   * `method` is the running method that the application has called. Returns what to do at the
   * function's first call, because one that is never called shares nothing.
   */
  claim(name: string, run: object, method: CallableFunction): (() => void) | undefined {
    if (this.#claims.size >= NAMES_MAX && !this.#claims.has(name)) return undefined;
    const claims = this.#claimsWith(name, run, method);
    return () => {
      claims.firstCalled ??= new WeakRef(run);
      if (claims.firstCalled.deref() === run) return;
      this.#warn(name, 'define it once, and make what differs, such as the tenant, an argument');
    };
  }

  #claimsWith(name: string, run: object, method: CallableFunction): Claims {
    const earlier = this.#claims.get(name);
    if (earlier?.latest.deref() === run) return earlier;
    const [latest, text, site] = [new WeakRef(run), String(run), callSiteOf(method)];
    // Bundlers put copies of one module into several files.
    const file = site?.getScriptNameOrSourceURL?.();
    if (earlier !== undefined && earlier.text !== text) {
      this.#warn(name, 'rename one, or give an edited function a new version');
    } else if (earlier && earlier.file === file && (earlier.isNew || !mayBeReload(site))) {
      earlier.latest = latest;
      return earlier;
    }
    const claims: Claims = { latest, text, file, isNew: true };
    this.#claims.set(name, claims);
    void Promise.resolve().then(() => {
      claims.isNew = false;
    });
    return claims;
  }

  #warn(name: string, advice: string): void {
    const cause = `two cached functions have the name ${quoted(name)}`;
    const message = `${cause}, so they share results: ${advice}`;
    if (this.#warnings.has(message) || this.#warnings.size >= WARNINGS_MAX) return;
    this.#warnings.add(message);
    process.emitWarning(message, { code: 'CASHE_NAME_REUSED' });
  }
}

/** A development server wraps each module in a function, which hides the module's top level. */
function mayBeReload(site: Partial<NodeJS.CallSite> | undefined): boolean {
  if (process.env['NODE_ENV'] === 'development') return true;
  return site?.getEnclosingLineNumber?.() === 1 && site.getEnclosingColumnNumber?.() === 1;
}
