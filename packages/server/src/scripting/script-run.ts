/** The state of one run of a script. Nothing that a script changes outlives this object. */
import type { Protocol } from '@cashe/codec';
import type { ScriptContext } from '@cashe/commands';

export interface ScriptRun {
  readonly context: ScriptContext;
  readonly isReadOnly: boolean;
  /** Set by `redis.setresp`. */
  protocol: Protocol;
  /** The state of `math.random`, once it is used. */
  randomState: bigint | undefined;
  /** The settings of `cjson`, once one is changed. */
  json: JsonSettings | undefined;
}

/** Returns the run that is in progress. */
export type CurrentRun = () => ScriptRun;

export interface JsonSettings {
  convertsSparse: boolean;
  sparseRatio: number;
  sparseSafe: number;
  encodeDepthMax: number;
  decodeDepthMax: number;
  precision: number;
  keepsBuffer: boolean;
  encodesInvalidNumbers: boolean | 'null';
  decodesInvalidNumbers: boolean;
}
