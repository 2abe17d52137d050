/**
 * `Parameters`, `ReturnType`, `bind`, generic wrappers and mocks see only the last overload of a
 * method. Programs of 0.3.0 expect the positional form there, and programs of 0.4.0 the object
 * form. So the methods that 0.3.0 had end with an overload that covers both.
 *
 * The type parameter `T` of these methods shows how the compiler is using an overload: it is
 * `unknown` in the uses above, untyped when a fake is compared with it, and inferred in a call.
 */
import type { CommandArgument } from '../commands/typed/types.js';

/** The only type that a program can both assign and read in either form. */
// biome-ignore lint/suspicious/noExplicitAny: a union would break programs that read such a result
export type Untyped = any;

/** Widens a type only for a fake, which must match every overload but implements one form. */
export type Faked<T> = 0 extends 1 & T ? Untyped : never;

/** A positional argument in the place of options. It can be read and spread like empty options. */
export type Positional<Options> = { valueOf(): CommandArgument; getTime?: undefined } & {
  [Name in keyof Options]?: Name extends keyof string ? Untyped : undefined;
};

/**
 * The parameters of the last overload. A call gets `Both` only if it passes on arguments of that
 * type, so it cannot mix the forms by mistake. The first branch exists to infer `T`.
 */
export type EitherForm<T, Both extends unknown[], ObjectForm extends unknown[]> = [T] extends [
  never,
]
  ? T & unknown[]
  : unknown extends T
    ? Both
    : [Both[0]] extends [T[0 & keyof T]]
      ? Both
      : ObjectForm;

/** A parameter of an overload that applies only if the caller has given the type argument `T`. */
export type IfTyped<T, Parameter> = [T] extends [never] ? never : Parameter;

/** Like `NoInfer`, which needs TypeScript 5.4. */
export type Stated<T> = [T][T extends unknown ? 0 : never];

/** A hash with the fields of `T`. Values are strings or bytes, so a number in `T` becomes `V`. */
export type HashOf<T, V> = {
  [Field in keyof T]: T[Field] extends string | Uint8Array | undefined ? T[Field] : V;
};
