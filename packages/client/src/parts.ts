// @cashe/client/parts is internal: it may change in any release. The test cluster and the simulator
// assemble a client from these parts, on their own network and clock.

export { checkedConnectOptions, coreOptionsOf } from './api/connect-options.js';
export { createCaching } from './caching/caching.js';
export { Invalidations } from './caching/invalidations.js';
export { CasheGrpcError } from './calls/rpc/error.js';
export { createCommands } from './commands/commands.js';
export { commandTable } from './commands/gen/table.js';
export { UnitRunner } from './commands/unit-runner.js';
export { createServices } from './grpc/client-services.js';
export { inProcessRpcs } from './grpc/in-process.js';
export { Locks } from './locks/locks.js';
export type {
  StreamAttempt,
  StreamConnector,
  StreamFailure,
  StreamHandler,
} from './streams/ports.js';
export {
  type ReceivedMessage,
  type SubscriptionPart,
  type SubscriptionQuery,
  Subscriptions,
} from './streams/subscribe/subscriptions.js';
export { Watches } from './streams/watch/watches.js';
