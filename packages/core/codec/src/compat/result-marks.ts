/**
 * Released SDKs reject a result with an unknown field, and ignore the missing scripts of one that
 * has a reply. So these fields travel among those, as marks that no digest has.
 */
import type { Bytes } from '../commands/binary.js';

export interface MarkedFields {
  /**
   * Set if the last reply's unit needs keys of other shards. It has changed nothing, and its reply
   * is the error for a caller that cannot run it across shards. The error's text could not say so,
   * because a script can return any text.
   */
  readonly crossing?: Crossing | undefined;
  /** Set if the request's only unit is a script or function, and its reply is an error. */
  readonly scriptWrites?: ScriptWrites | undefined;
  /** Set if a Redis connection's request has called a function, and has published nothing. */
  readonly isSilent?: boolean | undefined;
}

/**
 * Whether a failed script has taken effect. Its error cannot show that, as it may be any text. The
 * SDK, gRPC and REST take the outcome from this mark, which is cached with the reply.
 */
export type ScriptWrites = 'kept' | 'none';

/**
 * The shard that a unit has reached, and the start and exclusive end of each range of its slots.
 */
export interface Crossing {
  readonly shard: number;
  readonly bounds: readonly number[];
}

const SILENT_MARK = '!mute';
const CROSSING_MARK = '@';
const CROSSING = /^@\d+( \d+ \d+)*$/;
const SCRIPT_MARKS: Readonly<Record<ScriptWrites, Bytes>> = { kept: '!kept', none: '!none' };

export function encodeMark({ crossing, isSilent, scriptWrites }: MarkedFields): Bytes | undefined {
  if (scriptWrites !== undefined) return SCRIPT_MARKS[scriptWrites];
  if (isSilent) return SILENT_MARK;
  return crossing && CROSSING_MARK + [crossing.shard, ...crossing.bounds].join(' ');
}

/** Returns undefined for a script's digest. */
export function decodeMark(mark: Bytes): MarkedFields | undefined {
  if (mark === SCRIPT_MARKS.kept) return { scriptWrites: 'kept' };
  if (mark === SCRIPT_MARKS.none) return { scriptWrites: 'none' };
  if (mark === SILENT_MARK) return { isSilent: true };
  if (!CROSSING.test(mark)) return undefined;
  const [shard = 0, ...bounds] = mark.slice(CROSSING_MARK.length).split(' ').map(Number);
  return { crossing: { shard, bounds } };
}
