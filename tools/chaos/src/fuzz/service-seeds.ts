/** From one valid request for each method of a service to what the fuzzer starts from. */
import type { Buffer } from 'node:buffer';

/** One method with messages a client or peer could send, in this order. */
export interface MethodSeed {
  readonly path: string;
  readonly messages: readonly Buffer[];
  /** It answers once the request ended; other streams stay open until their client leaves. */
  readonly endsByItself: boolean;
}

interface Method {
  readonly path: string;
  readonly requestStream: boolean;
  readonly requestSerialize: (request: never) => Buffer;
}

/** Every method by its name: a type error until a new one is here, too. */
type Requests<Service extends Readonly<Record<string, Method>>> = {
  readonly [Name in keyof Service]: Service[Name]['requestStream'] extends true
    ? readonly RequestOf<Service[Name]>[]
    : RequestOf<Service[Name]>;
};

type RequestOf<Served extends Method> = Parameters<Served['requestSerialize']>[0];

/** `endless`: the methods that go on until their caller leaves. */
export function seedsOf<Service extends Readonly<Record<string, Method>>>(
  service: Service,
  requests: Requests<Service>,
  endless: readonly (keyof Service)[] = [],
): readonly MethodSeed[] {
  return Object.entries(service).map(([name, { path, requestSerialize, requestStream }]) => {
    const request: unknown = requests[name];
    const sent = requestStream ? (request as readonly unknown[]) : [request];
    return {
      path,
      messages: sent.map((one) => requestSerialize(one as never)),
      endsByItself: !endless.includes(name),
    };
  });
}

interface Case {
  readonly $case: string;
  readonly value: unknown;
}

/** Every case of a oneof by its name: a type error until a new one is here, too. */
export type Cases<Kind extends Case> = { readonly [One in Kind as One['$case']]: One['value'] };

export function casesOf<Kind extends Case>(cases: Cases<Kind>): readonly Kind[] {
  return Object.entries(cases).map(([$case, value]) => ({ $case, value }) as Kind);
}
