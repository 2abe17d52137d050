// @cashe/client/core is internal: it may change in any release.

export {
  CompressedMessage,
  FrameReader,
  framed,
  framedPieces,
  OversizedMessage,
  writePieces,
} from '../transport/framing.js';
export type { AnnouncedPauses } from './announced-pauses.js';
export { type Core, createCore } from './core.js';
export type { Failure } from './error.js';
export {
  CasheError,
  type CasheErrorCode,
  type CasheErrorDetails,
  type CasheOutcome,
} from './error.js';
export type { Caller, CallTrace, OpCall } from './op-call.js';
export {
  checkedOptions,
  numberRule,
  type OptionTable,
  oneOf,
  rule,
  timeoutRule,
} from './option-check.js';
export { breakAfterMsOf, type CoreOptions, coreDefaults } from './options.js';
export type {
  Clock,
  Connector,
  Link,
  LinkFailure,
  LinkHandler,
  Ports,
  Random,
  Scheduler,
  TimerHandle,
  Topology,
  WatchConnector,
  WatchHandler,
  WatchStream,
} from './ports.js';
export { isFakeTimer, realTimers } from './real-timers.js';
export { describeResponse, errorCodeOf } from './retry.js';
export { slotRanges } from './slot-routes.js';
export { soonOf } from './soon.js';
export type {
  ClientStatus,
  ClusterTopology,
  LeaderStatus,
  MemberStatus,
  NodeStatus,
  ReplicaRole,
  ReplicaStatus,
  SlotRange,
  StatusEvent,
} from './status.js';
