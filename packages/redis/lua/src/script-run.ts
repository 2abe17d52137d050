/** The state of one run of a script. Nothing that a script changes outlives this object. */
import type { Bytes, CommandArgs, LibraryFunction, Protocol, Reply } from '@cashe/codec';
import type { ScriptContext } from '@cashe/commands';

export interface ScriptRun {
  readonly context: ScriptContext;
  readonly isReadOnly: boolean;
  /** While a library is loaded: its functions so far, by their names in lower case. */
  readonly registered: Map<Bytes, Registration> | undefined;
  /** Set by `redis.setresp`. */
  protocol: Protocol;
  /** The state of `math.random`, once it is used. */
  randomState: bigint | undefined;
  /** The settings of `cjson`, once one is changed. */
  json: JsonSettings | undefined;
}

export interface Registration extends LibraryFunction {
  /** The function's key in Lua's registry. */
  readonly reference: number;
}

/** The commands that the node handles itself, such as INFO, by their names in lower case. */
export type NodeCommands = ReadonlyMap<Bytes, (args: CommandArgs, context: ScriptContext) => Reply>;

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
  /** Decoded arrays get a metatable, so that they are encoded as arrays even if they are empty. */
  marksArrays: boolean;
}
