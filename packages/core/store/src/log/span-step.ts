/** Codec of `SpanStep`, in an entry's header and in snapshots. */
import {
  CodecError,
  decodeEffects,
  type SpanStep,
  seenOnce,
  type WireReader,
  type WireWriter,
} from '@cashe/codec';

const BASE_BYTES_MAX = 64;
const ITEM_BYTES_MAX = 6;
const noChange: Uint8Array = new Uint8Array(0);

export function spanStepBytesMax(step: SpanStep): number {
  if (step.kind === 'prepare') {
    return step.changes.reduce((sum, { length }) => sum + ITEM_BYTES_MAX + length, BASE_BYTES_MAX);
  }
  return BASE_BYTES_MAX + ITEM_BYTES_MAX * (step.committed.length + step.groups.length);
}

export function writeSpanStep(writer: WireWriter, field: number, step: SpanStep): void {
  writer.begin(field, spanStepBytesMax(step));
  writer.uint(1, step.term);
  writer.uint(2, step.number);
  if (step.kind === 'prepare') {
    writer.uint(3, step.evaluatedAfter);
    for (const change of step.changes) writer.bytesAlways(4, change);
    writer.bool(5, step.restartsLeases === true);
  } else {
    writer.packed(6, step.committed);
    writer.packed(7, step.groups);
  }
  writer.end();
}

/** The effects are views. Throws a CodecError if the step or one of them is malformed. */
export function readSpanStep(reader: WireReader): SpanStep {
  const changes: Uint8Array[] = [];
  const committed: number[] = [];
  const groups: number[] = [];
  let [term, number, evaluatedAfter, seen] = [0, 0, 0, 0];
  let restartsLeases = false;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag !== 0x22) seen = seenOnce(seen, tag);
    if (tag === 0x08) term = reader.uint();
    else if (tag === 0x10) number = reader.uint();
    else if (tag === 0x18) evaluatedAfter = reader.uint();
    else if (tag === 0x22) changes.push(readChange(reader));
    else if (tag === 0x28) restartsLeases = reader.bool();
    else if (tag === 0x32) reader.packed(committed);
    else if (tag === 0x3a) reader.packed(groups);
    else throw new CodecError(`SpanStep: tag ${tag} is unknown`);
  }
  reader.leave(outer);
  for (const change of changes) if (change.length > 0) decodeEffects(change);
  if (evaluatedAfter > 0 && committed.length + groups.length === 0) {
    const prepare = { kind: 'prepare', term, number, evaluatedAfter, changes } as const;
    return restartsLeases ? { ...prepare, restartsLeases } : prepare;
  }
  const ascends = committed.every((position, at) => position > (committed[at - 1] ?? -1));
  if (evaluatedAfter > 0 || changes.length > 0 || restartsLeases || !ascends) {
    throw new CodecError('SpanStep: neither a valid prepare nor a valid decision');
  }
  return { kind: 'decision', term, number, committed, groups };
}

/** Most positions of a span belong to other shards, and need no view of their own. */
function readChange(reader: WireReader): Uint8Array {
  const start = reader.start();
  return start === reader.pos ? noChange : reader.bytes.subarray(start, reader.pos);
}
