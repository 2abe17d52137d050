/**
 * The definitions that a client has for one name and version. Two with the same text may be a
 * module that was loaded again, or the methods of two tenants' objects. Only their results tell.
 */
import { quoted } from '@cashe/codec/api';
import type { Result, Verification } from '../loading/source.js';
import { differenceOf } from '../loading/verifier.js';

/** The latest runs are remembered for this many keys. Each keeps its function alive. */
const KEYS_MAX = 64;
/** Each comparison costs a run, and a program may define its functions in every request. */
const COMPARISONS_MAX = 16;

interface Runner {
  /** The application's function. */
  readonly run: object;
}

export class Namesakes {
  /** Whether results are to be passed to `compare`. */
  areInDoubt = false;
  readonly #name: string;
  readonly #warn: (message: string) => void;
  readonly #runners = new Map<string, Runner>();
  #latest: object | undefined;
  #comparisonsLeft = COMPARISONS_MAX;

  constructor(name: string, warn: (message: string) => void) {
    this.#name = name;
    this.#warn = warn;
  }

  /** Only warns, because a development server defines an edited function again. */
  add(run: object): void {
    const earlier = this.#latest ?? run;
    this.#latest = run;
    if (String(earlier) !== String(run)) {
      this.#report(
        `two cached functions have the name ${quoted(this.#name)}, so they share results`,
      );
    }
    // There, an edit of the code that a function calls would look like another tenant.
    const isDevelopment = process.env['NODE_ENV'] === 'development';
    if (earlier !== run && !isDevelopment) this.areInDoubt = this.#comparisonsLeft > 0;
  }

  noteRun(key: string, runner: Runner): void {
    if (this.#comparisonsLeft === 0) return;
    this.#runners.delete(key);
    this.#runners.set(key, runner);
    if (this.#runners.size > KEYS_MAX) this.#runners.delete(this.#runners.keys().next().value!);
  }

  /**
   * Takes a result that `taker` has got without a run. If another function has computed it and
   * still does, but the taker's own differs, then it is neither stale nor random.
   */
  async compare(
    taker: Runner,
    { key, result }: { readonly key: string; readonly result: Result },
    verificationOf: (runner: Runner) => Verification,
  ): Promise<void> {
    const giver = this.#runners.get(key);
    if (giver === undefined || giver.run === taker.run || result.bytes === undefined) return;
    this.#runners.delete(key);
    if (--this.#comparisonsLeft === 0) this.#stop();
    const differs = async (runner: Runner): Promise<boolean> => {
      const verification = verificationOf(runner);
      const resultOf = await verification.query([key]);
      return differenceOf(key, result, resultOf(key), verification) !== undefined;
    };
    if (!(await differs(taker)) || (await differs(giver))) return;
    this.#report(
      `two cached functions have the name ${quoted(this.#name)} and different results, ` +
        "so one has returned the other's: pass what sets them apart, such as the tenant, " +
        'as an argument, or put it in the name',
    );
  }

  #report(message: string): void {
    this.#stop();
    this.#warn(message);
  }

  #stop(): void {
    this.#comparisonsLeft = 0;
    this.areInDoubt = false;
    this.#runners.clear();
  }
}
