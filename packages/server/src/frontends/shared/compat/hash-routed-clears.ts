/**
 * Spares the keys that are written during a clear, for SDKs before 0.5.0. They cannot
 * tell which shard's revision to compare a key with. The start of the clear travels in its cursor.
 * See docs/internals/sharding.md#clients-that-ignore-key-groups.
 *
 * The cursor has the revisions of all shards, and the node leaves newer keys out of each page. No
 * node keeps state, so failovers and migrations lose none.
 */
import { type SlotRange, slotRanges } from '@cashe/client/core';
import {
  binaryOf,
  CodecError,
  decodeClearRange,
  decodeScanPage,
  encodeClearRange,
  encodeScanPage,
  INTEGER_MAX,
  initialSlots,
  type Op,
  opFor,
  packSlots,
  type ReadResult,
  type ScanPage,
  SLOT_COUNT,
} from '@cashe/codec';
import type { NodeShards } from '../commands/node-shards.js';
import { decodeClearCursor, encodeClearCursor, type RangeStart } from './clear-cursor.js';

/** A client's request for one shard's page of a clear. */
export interface ClearRequest {
  /** The op for the shard, with a plain cursor. */
  readonly op: Op;
  /** Undefined for the first page. */
  readonly starts: readonly RangeStart[] | undefined;
}

interface ClearPorts {
  readonly shards: Pick<NodeShards, 'shardOf' | 'slotOf'>;
  /** The shard whose page this is. */
  readonly group: number;
  /** The number of groups at bootstrap. */
  readonly groupCount: number;
  read(group: number, op: Op): Promise<ReadResult | undefined>;
}

const noKey = new Uint8Array(0);
const shortestPage = encodeClearRange({ start: noKey, before: [], slots: [], limit: 1 });

/** Returns undefined for other ops, and for a clear that the client can handle by itself. */
export function clearRequestOf(op: Op | undefined, hasGroups: boolean): ClearRequest | undefined {
  if (op?.kind !== 'clear') return undefined;
  try {
    const range = decodeClearRange(op.value);
    if (range.before.length === 0) return hasGroups ? { op, starts: undefined } : undefined;
    const cursor = decodeClearCursor(range.start);
    if (cursor === undefined) return undefined;
    const plain = encodeClearRange({ ...range, start: cursor.key });
    return { op: opFor.clear(op.key, plain), starts: cursor.starts };
  } catch (error) {
    // The shard rejects a malformed range.
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

/** Turns a shard's page into the client's. Resolves to undefined if the client must ask again. */
export async function clearResult(
  { op, starts }: ClearRequest,
  result: ReadResult,
  ports: ClearPorts,
): Promise<ReadResult | undefined> {
  const page = decodeScanPage(result.value);
  if (starts !== undefined) {
    const limits = new Float64Array(SLOT_COUNT);
    for (const { before, first, end } of starts) limits.fill(before, first, end);
    const keys = page.keys.filter(({ key, revision }) => {
      return revision < limits[ports.shards.slotOf(binaryOf(key, 0, key.length), 0)]!;
    });
    const cursor = page.cursor && encodeClearCursor({ starts, key: page.cursor });
    return { ...result, value: encodeScanPage({ ...page, keys, cursor }) };
  }
  const ranges = rangesOf(page, ports);
  if (ranges.length === 1 && ranges[0]!.group === ports.group) return result;
  // With this revision, the client deletes every key that it is given.
  const whole = { ...result, revision: INTEGER_MAX };
  if (page.cursor === undefined) return whole;
  const begun = await readStarts(op.key, ports);
  if (begun === undefined) return undefined;
  // The client keeps only one shard's cursor, so the second page begins at the first key again.
  const cursor = encodeClearCursor({ starts: begun, key: noKey });
  return { ...whole, value: encodeScanPage({ ...page, cursor }) };
}

/**
 * Reads the revision of every shard. Resolves to undefined unless each slot had exactly one owner.
 *
 * Each shard's first page waits for the client's earlier writes to that shard, so the call that
 * begins last sees them all. All calls read the shards in the same order, one at a time. The cursor
 * that sorts first therefore equals that call's up to some shard, and was read later from there on.
 */
async function readStarts(prefix: string, ports: ClearPorts): Promise<RangeStart[] | undefined> {
  const { read, shards } = ports;
  const groups = new Set(Array.from({ length: SLOT_COUNT }, (_, slot) => shards.shardOf(slot)));
  for (let asked = 0; asked < groups.size; ) {
    asked = groups.size;
    const starts: RangeStart[] = [];
    for (const group of [...groups].sort((one, other) => one - other)) {
      const result = await read(group, opFor.clear(prefix, shortestPage));
      if (result?.found !== true) return undefined;
      for (const { group: owner, first, end } of rangesOf(decodeScanPage(result.value), ports)) {
        if (owner === group) starts.push({ before: result.revision, first, end });
        // The node's map lacks the targets of a split until that ends.
        else groups.add(owner);
      }
    }
    if (coverEachSlotOnce(starts)) return starts;
  }
  return undefined;
}

/** A page has no slot map before the first migration. */
function rangesOf({ slots }: ScanPage, { groupCount }: ClearPorts): SlotRange[] {
  return slotRanges(slots ?? packSlots(initialSlots(groupCount)));
}

function coverEachSlotOnce(starts: readonly RangeStart[]): boolean {
  const sorted = starts.toSorted((one, other) => one.first - other.first);
  const isSeamless = sorted.every(({ first }, at) => first === (sorted[at - 1]?.end ?? 0));
  return isSeamless && sorted.at(-1)?.end === SLOT_COUNT;
}
