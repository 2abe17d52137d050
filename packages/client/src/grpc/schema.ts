/** The types of the generated tables of methods and fields. */
import type { RpcMethod } from '../calls/rpc/types.js';

/** Every property but `staysEncoded` comes from the protos. See proto-markers.mjs. */
export interface Method extends RpcMethod {
  /** The names of the messages. */
  readonly request: string;
  readonly response: string;
  readonly isStream?: true;
  /** The method's responses are returned as protobuf bytes. */
  readonly staysEncoded?: true;
  /** The paths of the request's fields that may hold a key. The first key routes the call. */
  readonly routing?: readonly string[];
  /** The request's field that holds a Redis command. */
  readonly command?: string;
  /** The request's field that says for how many ms the node may wait. */
  readonly wait?: string;
  /** The response's field that counts ms from the start of the attempt. */
  readonly sinceAttempt?: string;
  readonly paging?: Paging;
  /** The response's list in which each entry has a status of its own. */
  readonly entryStatuses?: string;
  /**
   * If the request's field at the path `flag` is set, the items of the response's `list` have no
   * values.
   */
  readonly omission?: { readonly flag: string; readonly list: string };
  /** How a stream continues at another node. Absent if it cannot. */
  readonly resumption?: 'positions' | 'gap' | 'state' | 'holder';
  readonly timesEachResponse?: true;
  readonly endsOnClose?: true;
  readonly acquiresLock?: true;
}

export interface Paging {
  /** The path of the request's field that takes the previous page's `nextToken`. */
  readonly token: string;
  readonly nextToken: string;
  /** The response's fields whose sums over all pages the call returns. */
  readonly total?: readonly string[];
  /** The path of the request's field that asks for one page instead of the total. */
  readonly onePage?: string;
}

/** By service and method. */
export type Methods = Readonly<Record<string, Readonly<Record<string, Method>>>>;

export type IntegerKind = 'uint32' | 'uint64' | 'int32' | 'int64' | 'sint32' | 'sint64';

export interface Field {
  readonly number: number;
  readonly name: string;
  readonly kind: IntegerKind | 'string' | 'bytes' | 'bool' | 'double' | 'enum' | 'message';
  /** The name of the type, if the kind is `message`. */
  readonly message?: string;
  /** The names of the values by number, if the kind is `enum`. */
  readonly names?: Readonly<Record<number, string>>;
  /** A decoded response also has the name of the enum's value, in a `…Name` property. */
  readonly isNamed?: true;
  /** JavaScript holds the 64-bit integer as a string. */
  readonly isDecimal?: true;
  readonly isRepeated?: true;
  /** An absent field is undefined, instead of having protobuf's zero value. */
  readonly isOptional?: true;
  /** A request must specify this field, or one case of its oneof. */
  readonly isRequired?: true;
  /** A request must specify at least one of the fields that have this flag. */
  readonly isAlternative?: true;
  /** A request must not specify 0 or an empty value. */
  readonly isNonzero?: true;
  /** This field lists bare keys, which are sent as items of the named list of messages. */
  readonly shortFor?: string;
  /** The property that holds this field as `{ $case, value }`. */
  readonly oneof?: string;
}

/** By message. */
export type Fields = Readonly<Record<string, readonly Field[]>>;

/**
 * By request type: a response message that users may pass by mistake, and a property that only that
 * message has (`telltale`).
 */
export type Lookalikes = Readonly<
  Record<string, { readonly name: string; readonly telltale: string }>
>;

export type Message = Record<string, unknown>;

/** A checked request whose fields are all lists or scalars that are not optional. */
export type Checked<Request> = { readonly [Name in keyof Request]-?: NonNullable<Request[Name]> };
