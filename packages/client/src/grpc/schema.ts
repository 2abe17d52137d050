/** The form of the generated tables. */
import type { RpcMethod } from '../rpc/types.js';

export interface Method extends RpcMethod {
  /** The names of the messages. */
  readonly request: string;
  readonly response: string;
  readonly isStream?: true;
  /** Its responses are returned as protobuf bytes. */
  readonly staysEncoded?: true;
  /** The field in which a response points to the next page. */
  readonly paging?: 'nextPageToken' | 'cursor' | 'next';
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
  /** A response adds the name of the enum's value. */
  readonly isNamed?: true;
  /** JavaScript holds the 64-bit integer as a string. */
  readonly isDecimal?: true;
  readonly isRepeated?: true;
  /** An absent field is undefined, instead of having protobuf's zero value. */
  readonly isOptional?: true;
  /** The property that holds this field as `{ $case, value }`. */
  readonly oneof?: string;
}

/** By message. */
export type Fields = Readonly<Record<string, readonly Field[]>>;

export type Message = Record<string, unknown>;
