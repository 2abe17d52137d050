/**
 * Writes that answer with the value before them, many in one call. The answer is one message, and
 * what a write found cannot be asked for again: so each is done only while there is room for the
 * largest value.
 */
import { CasheError } from '@cashe/client/core';
import type { Op } from '@cashe/codec';
import { RESULT_BYTES, type SettledOp } from './ops.js';

interface Room {
  /** Of all values that the answer may have; the first always fits. */
  readonly answerBytesMax: number;
  /** Of one value. */
  readonly valueBytesMax: number;
}

/** One outcome each, in order; `run` does some of the ops. */
export async function runWithin(
  run: (ops: readonly Op[]) => Promise<readonly SettledOp[]>,
  ops: readonly Op[],
  { answerBytesMax, valueBytesMax }: Room,
): Promise<readonly SettledOp[]> {
  if (!ops.some(({ returnPrevious }) => returnPrevious)) return run(ops);
  const settled: SettledOp[] = [];
  let bytes = 0;
  while (settled.length < ops.length) {
    const fitting = Math.floor((answerBytesMax - bytes) / (RESULT_BYTES + valueBytesMax));
    const end = endOfPiece(ops, settled.length, bytes === 0 ? Math.max(1, fitting) : fitting);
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

/** Behind so many ops that answer with a value. */
function endOfPiece(ops: readonly Op[], start: number, telling: number): number {
  let left = telling;
  for (let at = start; at < ops.length; at++) {
    if (ops[at]?.returnPrevious && left-- <= 0) return at;
  }
  return ops.length;
}

function tooMuch(key: string | undefined, bytes: number): CasheError {
  const message = `the answer may have no room: ${bytes} bytes of values at most; ask for fewer`;
  return new CasheError('RESOURCE_EXHAUSTED', message, { outcome: 'notCommitted', key });
}
