/** @cashe/frontend: the interface between a node and a protocol, and the code that both need. */
export {
  type Authenticated,
  type Authentication,
  type ClientAuthenticator,
  type ClientProtocol,
  FREE_BYTES,
  type InputTurns,
  type LargeReader,
  type MeteredClient,
  type OutputOwner,
  type OutputQuota,
  type TrafficMeter,
} from './clients.js';
export { monitorLine, slowLogArgs } from './command-text.js';
export {
  type BlockedCall,
  type BlockingRequest,
  type BlockingRunner,
  type CallReporter,
  type Frontend,
  GIVE_UP_MS_MIN,
  type Hang,
  mayBlock,
  type OpRunOptions,
  type RequestDispatch,
} from './dispatch.js';
export {
  type ChangedKeysListener,
  type ChangeFeed,
  type ChangeSource,
  type CommandFeed,
  type CommandLogListener,
  type CountScope,
  type MessageBus,
  NO_POLICY,
  type Subscriber,
  type SubscriptionKind,
  subscriptionKinds,
} from './events.js';
export { Isolation } from './isolation.js';
export { Latencies } from './latencies.js';
export type {
  BackupReader,
  Backups,
  FrontendNode,
  NodeFacts,
  PeerSink,
  PeerView,
  PortLimits,
  QueryPeer,
  RelayedResponse,
  ScratchFile,
} from './node.js';
export { type CommandTarget, NodeShards, resultOf } from './node-shards.js';
export type {
  ClientIdentity,
  ClientSocket,
  Refusals,
  SocketPort,
  SocketProtocol,
  WriteDone,
} from './sockets.js';
