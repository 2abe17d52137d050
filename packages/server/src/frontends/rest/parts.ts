import type { AdminResponse, Logger, Requester } from '@cashe/host';
import type { Dispatcher } from '../shared/dispatcher.js';
import type { BodyBudget } from './body.js';
import type { RestLimits } from './limits.js';
import type { ServedRoutes } from './served-routes.js';

/** What the node gives to REST; see `node/wiring/rest.ts`. */
export interface RestNode {
  readonly dispatcher: Dispatcher;
  readonly log: Logger;
  /** Version of the software. */
  readonly version: string;
  /** Adds a node that waits to be added and listens for peers at this address. */
  addByAddress(call: AddByAddress, requester: Requester): Promise<AdminResponse>;
}

interface AddByAddress {
  readonly nodeId: string;
  readonly raftAddress: string;
}

/** What routes are made of. */
export interface RouteParts {
  readonly node: RestNode;
  readonly served: ServedRoutes;
  readonly limits: RestLimits;
  readonly budget: BodyBudget;
}
