/** The types on which the generated services build. */
export type { GrpcCallOptions } from '../rpc/types.js';

/** A message in which any field may be left out, and an enum value may be its name. */
export type GrpcRequest<T> = T extends Uint8Array | string | number | boolean | undefined
  ? T
  : T extends readonly (infer Item)[]
    ? readonly GrpcRequest<Item>[]
    : T extends { $case: infer Case; value: infer Value }
      ? { readonly $case: Case; readonly value: GrpcRequest<Value> }
      : {
          readonly [Name in keyof T as FieldOf<T, Name>]?:
            | GrpcRequest<T[Name]>
            | NameOf<T, Name>
            | undefined;
        };

/** Leaves out the properties that only name the value of an enum field. */
type FieldOf<T, Name> = Name extends `${infer Field extends keyof T & string}Name`
  ? [T[Field]] extends [number | undefined]
    ? never
    : Name
  : Name;

/** The names of an enum field's values, in lower or upper case. */
type NameOf<T, Field> = `${Field & string}Name` extends infer Name extends keyof T
  ? T[Name] | UpperCase<T[Name]>
  : never;
type UpperCase<Name> = Name extends `${infer First}-${infer Rest}`
  ? `${Uppercase<First>}_${UpperCase<Rest>}`
  : Uppercase<Name & string>;
