/**
 * The `limits` section: configurable limits of the client-facing services. To add a limit, add its
 * key to LimitsValues, its entry to the table below, its field to LimitOptions, and a line to
 * `limitOptions` in resolve.ts.
 */

import { defaultGrpcLimits } from '../../frontends/grpc/limits.js';
import { defaultTrafficLimits } from '../../net/traffic-guard.js';
import type { OptionSpecs } from '../option.js';
import type { LimitOptions } from '../options.js';
import { bytes, bytesText, integer } from '../values.js';

export interface LimitsValues {
  readonly 'limits.connections_max': number;
  readonly 'limits.calls_per_connection_max': number;
  readonly 'limits.unary_calls_max': number;
  readonly 'limits.session_streams_max': number;
  readonly 'limits.watch_streams_max': number;
  readonly 'limits.principals_max': number;
  readonly 'limits.stream_batches_max': number;
  readonly 'limits.stream_bytes_max': number;
  readonly 'limits.total_bytes_max': number;
  readonly 'limits.output_stall_ms': number;
  readonly 'limits.connection_idle_ms': number;
  readonly 'limits.call_deadline_ms': number;
  readonly 'limits.call_deadline_ms_max': number;
  readonly 'limits.handshakes_in_flight_max': number;
  readonly 'limits.handshakes_per_second_max': number;
  readonly 'limits.handshake_ms_max': number;
  readonly 'limits.connection_age_ms': number;
  readonly 'limits.streams_max': number;
  readonly 'limits.connection_bytes_max': number;
  readonly 'limits.held_bytes_max': number;
}

const MIB = 1024 * 1024;
const countMax = 1_000_000;
const msMax = 86_400_000;
/** A stream must be able to carry the largest batch at the largest possible value limit. */
const streamBytesMin = 16 * MIB;

/** Declares a limit on a count. `least` is the smallest value that lets clients and peers work. */
const count = (field: Counted, help: string, least = 1): Count => ({
  schema: integer(least, countMax),
  help,
  fallback: defaultGrpcLimits[field],
});
const time = (field: Counted, help: string, least: number): Count => ({
  schema: integer(least, msMax),
  help,
  fallback: defaultGrpcLimits[field],
});
type Counted = Exclude<keyof LimitOptions, 'traffic'>;
type Count = OptionSpecs<LimitsValues>['limits.connections_max'];

export const limitsOptions: OptionSpecs<LimitsValues> = {
  'limits.connections_max': count(
    'connectionsMax',
    'client connections per listen address; more are rejected',
  ),
  'limits.calls_per_connection_max': count(
    'callsPerConnectionMax',
    'calls in flight on one connection; more wait at the client',
  ),
  'limits.unary_calls_max': count(
    'unaryCallsMax',
    'unary calls in flight on this node; more get RESOURCE_EXHAUSTED',
  ),
  'limits.session_streams_max': count(
    'sessionStreamsMax',
    'Session streams, one per SDK client and connection; more get RESOURCE_EXHAUSTED',
  ),
  'limits.watch_streams_max': count(
    'watchStreamsMax',
    'Watch, topology, health and reflection streams, per kind; more get RESOURCE_EXHAUSTED',
  ),
  'limits.principals_max': count(
    'ownSessionPrincipalsMax',
    'principals with concurrent unary or REST calls on this node; more get RESOURCE_EXHAUSTED',
  ),
  'limits.stream_batches_max': count(
    'batchesMax',
    'batches in flight per Session stream; a stream that exceeds this is closed',
  ),
  'limits.stream_bytes_max': {
    schema: bytes(streamBytesMin),
    help: 'bytes of ops in flight per Session stream; a stream that exceeds this is closed',
    fallback: defaultGrpcLimits.bytesMax,
    format: bytesText,
  },
  'limits.total_bytes_max': {
    schema: bytes(streamBytesMin),
    help: 'bytes of ops in flight across all streams; further batches are rejected with BUSY',
    fallback: defaultGrpcLimits.totalBytesMax,
    format: bytesText,
  },
  'limits.output_stall_ms': time(
    'outputStallMs',
    'close a stream whose client reads no responses for this long',
    1000,
  ),
  'limits.connection_idle_ms': time(
    'connectionIdleMs',
    'a connection without calls is closed after this time',
    1000,
  ),
  'limits.call_deadline_ms': time('callDeadlineMs', 'default deadline of a call', 100),
  'limits.call_deadline_ms_max': time(
    'callDeadlineMsMax',
    'maximum deadline of a call; longer deadlines are shortened to this',
    100,
  ),
  'limits.handshakes_in_flight_max': count(
    'handshakesInFlightMax',
    'concurrent TLS handshakes per port; more connections are closed',
    16,
  ),
  'limits.handshakes_per_second_max': count(
    'handshakesPerSecondMax',
    'sustained rate of TLS handshakes per second; each blocks the event loop for about 1 ms',
    10,
  ),
  'limits.handshake_ms_max': time(
    'handshakeTimeoutMs',
    'a connection whose TLS handshake takes longer is closed',
    1000,
  ),
  'limits.connection_age_ms': time(
    'connectionAgeMs',
    'maximum age of a TLS connection, so that it cannot outlive its certificate for long',
    10_000,
  ),
  'limits.streams_max': {
    schema: integer(1, countMax),
    help: 'total calls and streams on the client port; more get RESOURCE_EXHAUSTED',
    fallback: defaultTrafficLimits.streamsMax,
  },
  'limits.connection_bytes_max': {
    schema: bytes(streamBytesMin),
    help: 'request and response bytes buffered per connection; above this its streams are closed',
    fallback: defaultTrafficLimits.connectionBytesMax,
    format: bytesText,
  },
  'limits.held_bytes_max': {
    schema: bytes(streamBytesMin),
    help: 'request and response bytes buffered across all connections',
    fallback: defaultTrafficLimits.totalBytesMax,
    format: bytesText,
  },
};
