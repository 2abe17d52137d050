/** The types that the generated admin client and its hand-written runtime share. */
import type { CallOptions } from '../options/options.js';

/**
 * Options of an admin call. For a streaming call, `timeoutMs` limits the wait for each message. For
 * a watch, it limits only the wait for the first message.
 */
export interface AdminCallOptions extends CallOptions {
  /** Sends the call to this node only, as `host:port`. */
  readonly endpoint?: string | undefined;
  /** If false, each node is tried only once. By default the call retries until its timeout. */
  readonly retry?: boolean | undefined;
}

/** A request message in which any field may be left out, and an enum value may be its name. */
export type Input<T> = T extends Uint8Array | string | number | boolean | undefined
  ? T
  : T extends readonly (infer Item)[]
    ? readonly Input<Item>[]
    : {
        readonly [Name in keyof T as FieldOf<T, Name>]?:
          | Input<T[Name]>
          | NameOf<T, Name>
          | undefined;
      };

/** Leaves out the properties that only name the value of an enum field. */
type FieldOf<T, Name> = Name extends `${keyof T & string}Name` ? never : Name;

/** The names of an enum field's values, in lower or upper case. */
type NameOf<T, Field> = `${Field & string}Name` extends infer Name extends keyof T
  ? T[Name] | UpperCase<T[Name]>
  : never;
type UpperCase<Name> = Name extends `${infer First}-${infer Rest}`
  ? `${Uppercase<First>}_${UpperCase<Rest>}`
  : Uppercase<Name & string>;

export interface AdminInvoker {
  unary(method: string, request: unknown, options?: AdminCallOptions): Promise<unknown>;
  stream(method: string, request: unknown, options?: AdminCallOptions): AsyncIterable<unknown>;
  close(): void;
}

export interface FieldSchema {
  readonly number: number;
  readonly name: string;
  readonly kind: 'string' | 'bytes' | 'bool' | 'uint32' | 'uint64' | 'enum' | 'message';
  /** The type name, if the kind is `message`. */
  readonly message?: string;
  /** The names of the values by number, if the kind is `enum`. */
  readonly names?: Readonly<Record<number, string>>;
  readonly isRepeated?: boolean;
  /** If true, an absent field decodes to undefined instead of to protobuf's zero value. */
  readonly isOptional?: boolean;
  /** If the field is in a oneof, the name of the property that holds it as `{ $case, value }`. */
  readonly oneof?: string;
}

export type MessageSchemas = Readonly<Record<string, readonly FieldSchema[]>>;

export interface MethodSchema {
  readonly path: string;
  readonly request: string;
  readonly response: string;
  /**
   * Decides how a failed call is retried. A `watch` is a stream that sends the whole state in each
   * message, so it can resume on another node.
   */
  readonly effect: 'read' | 'write' | 'watch';
}
