/** The services behind `cashe.grpc`. A client gets this when it connects, to keep imports cheap. */
import { dataCallOf } from './data-calls.js';
import { methods } from './gen/schema.js';
import type { GrpcServices } from './gen/services.js';
import type { ClientParts, LocalCallOf } from './local-call.js';
import { lockCallOf } from './locks.js';
import type { Rpc } from './rpc.js';
import { serviceOf } from './services.js';
import { streamCallOf } from './streams.js';

const localCalls: readonly LocalCallOf[] = [dataCallOf, lockCallOf, streamCallOf];

export function createServices(parts: ClientParts): GrpcServices {
  const localCallOf = (rpc: Rpc) => localCalls.map((of) => of(rpc, parts)).find(Boolean);
  const services = Object.entries(methods).map(([name, own]) => [
    name,
    serviceOf(name, own, parts, localCallOf),
  ]);
  return Object.fromEntries(services);
}
