/** Counts the arguments of a batch's commands, without decoding or copying them. */
import { CodecError, createReader, type DecodedOp } from '@cashe/codec';
import type { QueuedWrite } from './queued-write.js';

/** The fields that lead from a `CommandRequest` to its units, their commands and the arguments. */
const TAGS: readonly number[] = [0x1a, 0x0a, 0x0a];
/** Counting may stop at this number. */
const COUNTED_ARGUMENTS_MAX = 32_768;
const counts = new WeakMap<QueuedWrite, number>();

export function argumentCount(write: QueuedWrite): number {
  let count = counts.get(write);
  if (count !== undefined) return count;
  count = 0;
  for (const op of write.ops) {
    if (op?.kind === 'execute' && count < COUNTED_ARGUMENTS_MAX) count += countOf(op);
  }
  counts.set(write, count);
  return count;
}

function countOf({ bytes, request, valueEnd, valueStart }: DecodedOp): number {
  let count = 0;
  if (request !== undefined) {
    for (const { commands } of request.units) for (const args of commands) count += args.length;
    return count;
  }
  const visit = (start: number, end: number, depth: number): void => {
    const reader = createReader(bytes, start, end);
    for (let tag = reader.next(); tag !== 0 && count < COUNTED_ARGUMENTS_MAX; tag = reader.next()) {
      if (depth === TAGS.length - 1) count++;
      if (depth === TAGS.length - 1 || tag !== TAGS[depth]) reader.skip(tag);
      else visit(reader.start(), reader.pos, depth + 1);
    }
  };
  try {
    visit(valueStart, valueEnd, 0);
  } catch (error) {
    // The round rejects a malformed request.
    if (!(error instanceof CodecError)) throw error;
  }
  return count;
}
