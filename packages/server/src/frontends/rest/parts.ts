import type { AdminAnswer, Asker, Logger } from '@cashe/host';
import type { Front } from '../shared/dispatcher.js';
import type { BodyBudget } from './body.js';
import type { RestLimits } from './limits.js';
import type { ServedRoutes } from './served-routes.js';

/** What the node gives to REST; see `node/wiring/rest.ts`. */
export interface RestNode {
  readonly front: Front;
  readonly log: Logger;
  /** Version of the software. */
  readonly version: string;
  /** Adds a node that waits to be added and listens for peers at this address. */
  addByAddress(call: AddByAddress, asker: Asker): Promise<AdminAnswer>;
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
