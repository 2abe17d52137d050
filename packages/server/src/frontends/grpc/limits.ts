import { type ConnectionLimits, defaultConnectionLimits } from '../../net/limits.js';
import { defaultTrafficLimits, type TrafficLimits } from '../../net/traffic-guard.js';
import {
  type CallLimits,
  defaultCallLimits,
  defaultSessionLimits,
  type SessionLimits,
} from '../shared/limits.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/** Bounds and times of the public services (R35); ms unless named. */
export interface GrpcLimits extends ConnectionLimits, CallLimits, SessionLimits {
  /** Calls in flight on one connection; more wait at the client. */
  readonly callsPerConnectionMax: number;
  /** Session streams; more are refused as RESOURCE_EXHAUSTED. */
  readonly sessionStreamsMax: number;
  /** Streams of WatchTopology, of health Watch and of each reflection version; more are refused. */
  readonly watchStreamsMax: number;
  /** What all streams of a connection, and of all connections, may make this port hold. */
  readonly traffic: TrafficLimits;
  /** HTTP/2 receive window of a stream (R32). */
  readonly windowBytes: number;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  /** A connection without calls is closed after this. */
  readonly connectionIdleMs: number;
  /** Values of one GetMany answer; what does not fit is refused per key. */
  readonly answerBytesMax: number;
  /** A paused client that takes nothing for this long loses its stream. */
  readonly outputStallMs: number;
}

export const defaultGrpcLimits: GrpcLimits = {
  ...defaultConnectionLimits,
  ...defaultCallLimits,
  ...defaultSessionLimits,
  callsPerConnectionMax: 1024,
  sessionStreamsMax: 4096,
  watchStreamsMax: 1024,
  traffic: defaultTrafficLimits,
  windowBytes: 4 * MIB,
  keepaliveMs: 20_000,
  keepaliveTimeoutMs: 5_000,
  connectionIdleMs: 300_000,
  // With keys' overhead below 4 MiB, which gRPC clients receive without being told to.
  answerBytesMax: 4 * MIB - 128 * KIB,
  outputStallMs: 30_000,
};
