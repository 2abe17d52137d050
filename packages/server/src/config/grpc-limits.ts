import { type ConnectionLimits, defaultConnectionLimits } from '../net/limits.js';
import { defaultTrafficLimits, type TrafficLimits } from '../net/traffic-guard.js';
import {
  type CallLimits,
  defaultCallLimits,
  defaultSessionLimits,
  type SessionLimits,
} from './call-limits.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/** Limits and timeouts of the public gRPC services. */
export interface GrpcLimits extends ConnectionLimits, CallLimits, SessionLimits {
  /**
   * Maximum watches and subscriptions per connection. A connection may have twice as many calls in
   * total; further calls queue in the client.
   */
  readonly callsPerConnectionMax: number;
  /** Maximum open Session streams; more are rejected with RESOURCE_EXHAUSTED. */
  readonly sessionStreamsMax: number;
  /** Maximum open streams of each kind: KV.Watch, WatchTopology, health Watch and reflection. */
  readonly watchStreamsMax: number;
  /** Limits on the streams and buffered bytes of one connection and of the whole port. */
  readonly traffic: TrafficLimits;
  /** HTTP/2 receive window per stream. */
  readonly windowBytes: number;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  /** Idle timeout: a connection without calls is closed after this long. */
  readonly connectionIdleMs: number;
  /** Maximum value bytes in one multi-key response; keys that do not fit fail individually. */
  readonly answerBytesMax: number;
  /**
   * A Session stream that is paused by backpressure, or is ending, is reset if its client reads
   * nothing for this long.
   */
  readonly outputStallMs: number;
}

export const defaultGrpcLimits: GrpcLimits = {
  ...defaultConnectionLimits,
  ...defaultCallLimits,
  ...defaultSessionLimits,
  // Lets the longest waiting call finish.
  connectionAgeGraceMs: defaultCallLimits.callDeadlineMsMax + 5_000,
  callsPerConnectionMax: 1024,
  sessionStreamsMax: 4096,
  watchStreamsMax: 1024,
  traffic: defaultTrafficLimits,
  windowBytes: 4 * MIB,
  keepaliveMs: 20_000,
  keepaliveTimeoutMs: 5_000,
  connectionIdleMs: 300_000,
  // Leaves room for per-key overhead under 4 MiB, gRPC clients' default receive limit.
  answerBytesMax: 4 * MIB - 128 * KIB,
  outputStallMs: 30_000,
};
