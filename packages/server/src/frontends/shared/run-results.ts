/**
 * Collects the results of the ops that a unary or REST call runs together. Each result is charged
 * as it arrives, because the others may take long, and one turn of the loop serves many calls.
 */

import type { Op } from '@cashe/codec';
import { OpLimitError, RESULT_BYTES, type SettledOp } from '@cashe/engine/handlers';
import { FREE_BYTES } from '@cashe/frontend';
import type { CallOutput } from './call-output.js';

/** The limit on the values that the reads of one call return. The first value always fits. */
export interface ValueLimit {
  readonly bytesMax: number;
  /** What the call's earlier runs have used. Infinity once a `get` has exceeded the limit. */
  usedBytes: number;
}

interface RunTerms {
  /** Returns undefined if the call's response is not charged. */
  readonly output: () => CallOutput | undefined;
  /** Whether the results may be dropped for lack of memory, so that the ops run again. */
  readonly isRepeatable: boolean;
  readonly values: ValueLimit | undefined;
  /** The size for which an earlier attempt has waited. */
  readonly reservedBytes: number;
}

export class RunResults {
  /** In the order of the ops. Empty once the results have been dropped. */
  readonly settled: SettledOp[];
  /** The size that the next attempt needs, if the results have been dropped. Otherwise 0. */
  wantedBytes = 0;
  /** Stops an op whose result is no longer needed. */
  abort: ((index: number) => void) | undefined = undefined;
  readonly #ops: readonly Op[];
  readonly #terms: RunTerms | undefined;
  #openCount: number;
  #bytes = 0;
  #chargedBytes = 0;
  /** The `get`s from this index on have failed, because their values would exceed the limit. */
  #end: number;

  constructor(ops: readonly Op[], terms?: RunTerms) {
    this.settled = new Array<SettledOp>(ops.length);
    this.#ops = ops;
    this.#terms = terms;
    this.#openCount = ops.length;
    this.#end = ops.length;
  }

  get isComplete(): boolean {
    return this.#openCount === 0;
  }

  add(index: number, result: SettledOp): void {
    if (this.isComplete || this.settled[index] !== undefined) return;
    this.#put(index, result);
    if (this.isComplete || bytesOf(result) > 0) this.#check();
  }

  addAll(results: readonly SettledOp[]): void {
    for (let index = 0; index < results.length; index++) this.#put(index, results[index]!);
    this.#check();
  }

  /** Charges the pages of a scan that is not complete yet. */
  holdPages(bytes: number): void {
    const terms = this.#terms;
    if (terms === undefined || this.isComplete) return;
    if (bytes <= Math.max(FREE_BYTES, this.#chargedBytes)) return;
    const grown = Math.max(bytes, 2 * this.#chargedBytes);
    this.#resize(terms, bytes <= terms.reservedBytes ? terms.reservedBytes : grown);
  }

  #put(index: number, result: SettledOp): void {
    const replaced = this.settled[index];
    if (replaced === undefined) this.#openCount -= 1;
    else this.#bytes -= bytesOf(replaced);
    this.settled[index] = result;
    this.#bytes += bytesOf(result);
  }

  #check(): void {
    const terms = this.#terms;
    if (terms === undefined) return;
    const { values } = terms;
    const mostBytes = this.#bytes + RESULT_BYTES * this.#ops.length;
    if (values && values.usedBytes + mostBytes > values.bytesMax) this.#limitValues(values);
    if (this.#bytes > FREE_BYTES || this.#chargedBytes > 0) this.#charge(terms);
    if (values === undefined || !this.isComplete || this.wantedBytes > 0) return;
    if (this.#end < this.#ops.length) values.usedBytes = Number.POSITIVE_INFINITY;
    for (const result of this.settled) values.usedBytes += readBytesOf(result);
  }

  /** Fails the first `get` that is known to exceed the limit, and all later ones. */
  #limitValues({ bytesMax, usedBytes }: ValueLimit): void {
    const formerEnd = this.#end;
    let end = 0;
    for (let bytes = usedBytes; end < formerEnd && bytes < Infinity; end++) {
      const own = readBytesOf(this.settled[end]);
      if (own > 0 && bytes > 0 && bytes + own > bytesMax) break;
      bytes += own;
    }
    if (end === formerEnd) return;
    this.#end = end;
    const message = `the values exceed ${bytesMax} bytes in total; request fewer keys`;
    const error = new OpLimitError('RESPONSE_TOO_LARGE', message);
    for (let index = end; index < formerEnd; index++) {
      if (this.#ops[index]!.kind !== 'get') continue;
      this.#put(index, { kind: 'failed', error });
      this.abort?.(index);
    }
  }

  #charge(terms: RunTerms): void {
    if (!this.isComplete && this.#bytes <= this.#chargedBytes) return;
    const bytes = this.isComplete || !terms.isRepeatable ? this.#bytes : this.#expectedBytes(terms);
    this.#resize(terms, bytes);
  }

  #resize({ isRepeatable, output: open, values }: RunTerms, bytes: number): void {
    const output = open();
    if (output === undefined) return;
    // The values of the call's earlier runs cannot be read again.
    const mayDiscard = isRepeatable && !this.isComplete && !values?.usedBytes;
    output.discard = mayDiscard ? () => this.#drop(output, bytes) : undefined;
    if (output.resize(this.#chargedBytes, bytes, isRepeatable)) this.#chargedBytes = bytes;
    else this.#drop(output, bytes);
  }

  #drop(output: CallOutput, bytes: number): void {
    output.discard = undefined;
    this.wantedBytes = bytes;
    this.#openCount = 0;
    this.settled.length = 0;
    for (let index = 0; index < this.#ops.length; index++) this.abort?.(index);
  }

  /** The estimate at least doubles whenever it was too low, so the ops run only a few times. */
  #expectedBytes({ reservedBytes, values }: RunTerms): number {
    const { length } = this.#ops;
    const extrapolated = Math.ceil((this.#bytes * length) / (length - this.#openCount));
    const estimate = Math.max(extrapolated, 2 * this.#chargedBytes);
    const isReserved = this.#bytes <= reservedBytes;
    const limited = Math.min(estimate, values?.bytesMax ?? Number.POSITIVE_INFINITY);
    return isReserved ? reservedBytes : Math.max(this.#bytes, limited);
  }
}

function bytesOf(result: SettledOp): number {
  if (result.kind === 'read') return result.result.value.length;
  return result.kind === 'written' ? ((result.previous?.value ?? result.result)?.length ?? 0) : 0;
}

/** What a result counts against a `ValueLimit`. */
function readBytesOf(result: SettledOp | undefined): number {
  const bytes = result?.kind === 'read' ? result.result.value.length : 0;
  return bytes > 0 ? RESULT_BYTES + bytes : 0;
}
