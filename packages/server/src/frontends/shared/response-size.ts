/**
 * Limits the response size of calls whose writes return the previous value. A previous value cannot
 * be fetched again after the write, so each such write runs only while the response still has room
 * for a maximum-size value.
 */
import { CasheError } from '@cashe/client/core';
import type { Op } from '@cashe/codec';
import { RESULT_BYTES, type SettledOp } from './ops.js';

interface ResponseLimits {
  /** Limit on the total size of the values in the response. The first value always fits. */
  readonly answerBytesMax: number;
  /** Maximum size of one value. */
  readonly valueBytesMax: number;
}

/** Returns one result per op, in order. `run` is called with consecutive slices of `ops`. */
export async function runWithin(
  run: (ops: readonly Op[]) => Promise<readonly SettledOp[]>,
  ops: readonly Op[],
  { answerBytesMax, valueBytesMax }: ResponseLimits,
): Promise<readonly SettledOp[]> {
  if (!ops.some(({ returnPrevious }) => returnPrevious)) return run(ops);
  const settled: SettledOp[] = [];
  let bytes = 0;
  while (settled.length < ops.length) {
    const fitting = Math.floor((answerBytesMax - bytes) / (RESULT_BYTES + valueBytesMax));
    const end = endOfSlice(ops, settled.length, bytes === 0 ? Math.max(1, fitting) : fitting);
    if (end === settled.length) {
      settled.push({ kind: 'failed', error: tooMuch(ops[end]?.key, answerBytesMax) });
      continue;
    }
    const done = await run(ops.slice(settled.length, end));
    for (const op of done) {
      if (op.kind !== 'written' || op.previous === undefined) continue;
      bytes += RESULT_BYTES + op.previous.value.length;
    }
    settled.push(...done);
  }
  return settled;
}

/**
 * Returns the end of the longest slice from `start` with at most `valuesMax` returnPrevious ops.
 */
function endOfSlice(ops: readonly Op[], start: number, valuesMax: number): number {
  let left = valuesMax;
  for (let at = start; at < ops.length; at++) {
    if (ops[at]?.returnPrevious && left-- <= 0) return at;
  }
  return ops.length;
}

function tooMuch(key: string | undefined, bytes: number): CasheError {
  const message = `previous values could exceed the ${bytes}-byte response limit; send fewer ops`;
  return new CasheError('RESOURCE_EXHAUSTED', message, { outcome: 'notCommitted', key });
}
