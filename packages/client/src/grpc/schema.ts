/** The form of the generated tables. */

export interface Method {
  readonly definition: {
    readonly path: string;
    readonly responseStream: boolean;
    requestSerialize(request: unknown): Buffer;
    responseDeserialize(bytes: Buffer): unknown;
  };
  readonly request: { fromPartial(request: object): object };
  readonly requestName: string;
  /** A `keyed` write is safe to repeat with an idempotency key. A plain `write` never is. */
  readonly effect: 'read' | 'idempotent' | 'keyed' | 'write';
}

/** By service and method. */
export type Methods = Readonly<Record<string, Readonly<Record<string, Method>>>>;

export type IntegerKind = 'uint32' | 'uint64' | 'int32' | 'int64' | 'sint32' | 'sint64';
/** A `decimal` is a 64-bit integer that JavaScript holds as a string. */
type OtherKind = 'string' | 'bytes' | 'bool' | 'double' | 'float' | 'decimal' | 'enum' | 'message';

export interface Field {
  readonly name: string;
  readonly kind: IntegerKind | OtherKind;
  /** The name of the message or enum. */
  readonly type?: string;
  readonly values?: Readonly<Record<string, number>>;
  readonly isRepeated?: boolean;
  /** The property that holds this field as `{ $case, value }`. */
  readonly oneof?: string;
}

/** By message. */
export type Fields = Readonly<Record<string, readonly Field[]>>;
