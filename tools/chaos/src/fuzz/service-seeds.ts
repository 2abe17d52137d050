/** Builds fuzz seeds from one valid request per method of a gRPC service. */
import type { Buffer } from 'node:buffer';

/** A method and a valid sequence of request messages for it. */
export interface MethodSeed {
  readonly path: string;
  readonly messages: readonly Buffer[];
  /** Whether the server responds once the request ends. Other streams stay open until cancelled. */
  readonly endsByItself: boolean;
}

interface Method {
  readonly path: string;
  readonly requestStream: boolean;
  readonly requestSerialize: (request: never) => Buffer;
}

/** A request for every method. Adding a method without a seed is a compile error. */
type Requests<Service extends Readonly<Record<string, Method>>> = {
  readonly [Name in keyof Service]: Service[Name]['requestStream'] extends true
    ? readonly RequestOf<Service[Name]>[]
    : RequestOf<Service[Name]>;
};

type RequestOf<Served extends Method> = Parameters<Served['requestSerialize']>[0];

/** `endless` lists the streaming methods that run until the client cancels. */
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

/** A value for every case of a oneof. Adding a case without a seed is a compile error. */
export type Cases<Kind extends Case> = { readonly [One in Kind as One['$case']]: One['value'] };

export function casesOf<Kind extends Case>(cases: Cases<Kind>): readonly Kind[] {
  return Object.entries(cases).map(([$case, value]) => ({ $case, value }) as Kind);
}
