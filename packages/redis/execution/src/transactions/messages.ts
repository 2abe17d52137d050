/** The calls between the coordinator and the shards' leaders. They are encoded as RESP arrays. */
import {
  type Bytes,
  binaryOf,
  binaryOfText,
  bytesOfBinary,
  CodecError,
  type CommandRequest,
  type CommandResult,
  decodeCommandRequest,
  encodeCommandRequest,
  type Origin,
  type Reply,
  type SpanId,
} from '@cashe/codec';
import type { ReserveClaim } from '@cashe/commands';
import { bytesOf, countOf, listOf, malformed, textOf } from './message-fields.js';

/** One shard's parts of one client request. */
export interface PartRequest {
  /** The position in the span of each of the request's units. */
  readonly positions: readonly number[];
  /** The units come from a pipeline, whose sender can also run them shard by shard. */
  readonly isPipelined: boolean;
  /** The positions whose transactions may take from a queue in another shard. */
  readonly consumers: readonly number[];
  readonly origin: Origin;
  readonly request: CommandRequest;
}

export interface PrepareCall {
  readonly kind: 'prepare';
  readonly id: SpanId;
  readonly parts: readonly PartRequest[];
  /** The cuts of the backups in progress. */
  readonly cuts: readonly SpanId[];
  /** Set if the parts are effects that the coordinator has evaluated against this applied index. */
  readonly frozenIndex?: number | undefined;
}

/** A span's first fetch freezes the shard. A fetch without items only prolongs the freeze. */
export interface FetchCall {
  readonly kind: 'fetch';
  readonly id: SpanId;
  /** The cluster time at which the coordinator evaluates. */
  readonly timeMs: number;
  /** Each is a `FetchItem`. */
  readonly items: readonly Reply[];
}

/**
 * `prepare` returns a `Vote`. `finish` returns 1 if other writes have waited for the shard.
 * `fetch` returns the shard's `FrozenState`, its slot map, and the results of the first items.
 * `inquire` returns the committed positions, and `cut` the id of a new cut.
 */
export type SpanCall =
  | PrepareCall
  | FetchCall
  | { readonly kind: 'finish'; readonly id: SpanId; readonly committed: readonly number[] }
  | { readonly kind: 'inquire'; readonly id: SpanId; readonly group: number }
  | { readonly kind: 'cut' };

/** A part without a reply was not evaluated. */
export interface PartResult extends CommandResult, ReserveClaim {
  /** The slots whose keys the part may have used, by the shard's own key groups. */
  readonly slots: readonly number[];
  readonly hasWritten: boolean;
}

/** A shard's response to `prepare`, once its log holds the effects. */
export interface Vote {
  /** One for each position of the call. */
  readonly results: readonly PartResult[];
  /** The shard's packed slot map if it does not own the keys of a part, and otherwise empty. */
  readonly slots: readonly number[];
}

const WRITTEN = 0x80;
const TAKEN = 0x40;
const noScripts: readonly Bytes[] = Object.freeze([]);

export function encodeCall(call: SpanCall): Reply {
  if (call.kind === 'cut') return [call.kind];
  const head = [call.kind, encodeId(call.id)];
  if (call.kind === 'finish') return [...head, call.committed];
  if (call.kind === 'inquire') return [...head, call.group];
  if (call.kind === 'fetch') return [...head, call.items, call.timeMs];
  const parts = call.parts.map(({ consumers, positions, isPipelined, origin, request }) => {
    const names = [origin.principal, origin.address].map(binaryOfText);
    const encoded = binaryOf(encodeCommandRequest(request));
    return [positions, ...names, encoded, isPipelined ? 1 : 0, consumers];
  });
  const frozen = call.frozenIndex === undefined ? [] : [call.frozenIndex];
  return [...head, parts, call.cuts.map(encodeId), ...frozen];
}

/** Like all decoders here, it throws a CodecError if the message is malformed. */
export function decodeCall(message: Reply): SpanCall {
  const [kind, id, body, rest, frozen] = listOf(message);
  if (kind === 'cut') return { kind };
  if (kind === 'finish') return { kind, id: decodeId(id), committed: decodePositions(body) };
  if (kind === 'inquire') return { kind, id: decodeId(id), group: countOf(body) };
  if (kind === 'fetch')
    return { kind, id: decodeId(id), items: listOf(body), timeMs: countOf(rest) };
  if (kind !== 'prepare') throw malformed();
  const parts = listOf(body).map(decodePart);
  decodePositions(parts.flatMap(({ positions }) => positions));
  const frozenIndex = frozen === undefined ? undefined : countOf(frozen);
  return { kind, id: decodeId(id), parts, cuts: listOf(rest).map(decodeId), frozenIndex };
}

function decodePart(part: Reply): PartRequest {
  const [listed, principal, address, encoded, isPipelined, taking] = listOf(part);
  const origin = { principal: textOf(principal), address: textOf(address) };
  const request = decodeCommandRequest(bytesOfBinary(bytesOf(encoded)));
  const positions = decodePositions(listed);
  if (positions.length === 0 || request.units.length !== positions.length) throw malformed();
  const consumers = decodePositions(taking);
  return { positions, isPipelined: isPipelined === 1, consumers, origin, request };
}

export function encodeVote({ results, slots }: Vote): Reply {
  const encode = (one: PartResult): Reply => [
    one.replies,
    one.missingScripts,
    one.slots,
    one.hasWritten ? 1 : 0,
    one.hasTaken ? 1 : 0,
    one.errorUnlessTaken,
  ];
  return [slots, results.map((one) => compactResult(one) ?? encode(one))];
}

/** Encodes the usual result as one string: two bytes for its flags and its slot, then the reply. */
function compactResult(one: PartResult): Bytes | undefined {
  const { errorUnlessTaken, hasTaken, hasWritten, missingScripts, replies, slots } = one;
  if (replies.length !== 1 || slots.length !== 1) return undefined;
  if (missingScripts.length > 0 || errorUnlessTaken !== '') return undefined;
  const flags = (hasWritten ? WRITTEN : 0) | (hasTaken ? TAKEN : 0);
  return String.fromCharCode(flags | (slots[0]! >> 8), slots[0]! & 0xff) + replies[0];
}

function decodeCompactResult(text: Bytes): PartResult {
  if (text.length < 2) throw malformed();
  const first = text.charCodeAt(0);
  return {
    replies: [text.slice(2)],
    missingScripts: noScripts,
    slots: [((first & (TAKEN - 1)) << 8) | text.charCodeAt(1)],
    hasWritten: (first & WRITTEN) !== 0,
    hasTaken: (first & TAKEN) !== 0,
    errorUnlessTaken: '',
  };
}

export function decodeVote(message: Reply): Vote {
  const [slots, results] = listOf(message);
  return {
    slots: listOf(slots).map(countOf),
    results: listOf(results).map((result) => {
      if (typeof result === 'string') return decodeCompactResult(result);
      const [replies, missing, used, hasWritten, hasTaken, error] = listOf(result);
      return {
        replies: listOf(replies).map(bytesOf),
        missingScripts: listOf(missing).map(bytesOf),
        slots: listOf(used).map(countOf),
        hasWritten: hasWritten !== 0,
        hasTaken: hasTaken === 1,
        errorUnlessTaken: bytesOf(error),
      };
    }),
  };
}

export function encodeId({ term, number }: SpanId): Reply {
  return [term, number];
}

export function decodeId(message: Reply | undefined): SpanId {
  const [term, number] = listOf(message);
  return { term: countOf(term), number: countOf(number) };
}

/** A span has at most this many transactions. */
export const POSITIONS_MAX = 4096;

export function decodePositions(message: Reply | undefined): number[] {
  const positions = listOf(message).map(countOf);
  if (positions.every((one, at) => one < (positions[at + 1] ?? POSITIONS_MAX))) return positions;
  throw malformed();
}

/** Returns undefined if there is no message, or if it is malformed. */
export function decoded<Message, Value>(
  message: Message | undefined,
  decode: (message: Message) => Value,
): Value | undefined {
  try {
    return message === undefined ? undefined : decode(message);
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}
