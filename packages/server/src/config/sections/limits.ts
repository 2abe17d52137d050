/** The `limits` section: configurable limits of the client-facing services. */

import { defaultTrafficLimits } from '../../net/traffic-guard.js';
import { defaultGrpcLimits } from '../grpc-limits.js';
import type { Defaulted, Field } from '../option.js';
import { bytes, bytesText, integer, milliseconds } from '../values.js';

const MIB = 1024 * 1024;
const countMax = 1_000_000;
const msMax = 86_400_000;
/** A stream must be able to carry the largest batch at the largest possible value limit. */
const streamBytesMin = 16 * MIB;

/** Declares a limit on a count. `least` is the smallest value that lets clients and peers work. */
const count = (fallback: number, help: string, least = 1): Defaulted<number> => ({
  schema: integer(least, countMax),
  help,
  fallback,
});
const time = (fallback: number, help: string, least: number): Defaulted<number> => ({
  schema: milliseconds(least, msMax),
  help,
  fallback,
});

export class LimitsSection {
  readonly 'limits.connections_max': Defaulted<number> = count(
    defaultGrpcLimits.connectionsMax,
    'client connections per listen address; more are rejected',
  );
  readonly 'limits.calls_per_connection_max': Defaulted<number> = count(
    defaultGrpcLimits.callsPerConnectionMax,
    'watches and subscriptions on one connection; beyond twice as many calls in total, ' +
      'more wait at the client',
  );
  readonly 'limits.unary_calls_max': Defaulted<number> = count(
    defaultGrpcLimits.unaryCallsMax,
    'unary calls in flight on this node, counting up to calls_per_connection_max per connection; ' +
      'more get RESOURCE_EXHAUSTED',
  );
  readonly 'limits.session_streams_max': Defaulted<number> = count(
    defaultGrpcLimits.sessionStreamsMax,
    'Session streams, one per SDK client and connection; more get RESOURCE_EXHAUSTED',
  );
  readonly 'limits.watch_streams_max': Defaulted<number> = count(
    defaultGrpcLimits.watchStreamsMax,
    'Watch, topology and reflection streams, per kind; more get RESOURCE_EXHAUSTED. ' +
      "A connection's first health or topology watch is always accepted",
  );
  readonly 'limits.principals_max': Defaulted<number> & Field<'ownSessionPrincipalsMax'> = {
    ...count(
      defaultGrpcLimits.ownSessionPrincipalsMax,
      'principals with concurrent unary or REST calls on this node; more get RESOURCE_EXHAUSTED',
    ),
    field: 'ownSessionPrincipalsMax',
  };
  readonly 'limits.stream_batches_max': Defaulted<number> & Field<'batchesMax'> = {
    ...count(
      defaultGrpcLimits.batchesMax,
      'batches in flight per Session stream; a stream that exceeds this is closed',
    ),
    field: 'batchesMax',
  };
  readonly 'limits.stream_bytes_max': Defaulted<number> & Field<'bytesMax'> = {
    schema: bytes(streamBytesMin),
    help: 'bytes of ops in flight per Session stream; a stream that exceeds this is closed',
    fallback: defaultGrpcLimits.bytesMax,
    format: bytesText,
    field: 'bytesMax',
  };
  readonly 'limits.total_bytes_max': Defaulted<number> = {
    schema: bytes(streamBytesMin),
    help: 'bytes of ops in flight across all streams; further batches are rejected with BUSY',
    fallback: defaultGrpcLimits.totalBytesMax,
    format: bytesText,
  };
  readonly 'limits.output_stall_ms': Defaulted<number> = time(
    defaultGrpcLimits.outputStallMs,
    'close a stream whose client reads no responses for this long',
    1000,
  );
  readonly 'limits.connection_idle_ms': Defaulted<number> = time(
    defaultGrpcLimits.connectionIdleMs,
    'a connection without calls is closed after this time',
    1000,
  );
  readonly 'limits.call_deadline_ms': Defaulted<number> = time(
    defaultGrpcLimits.callDeadlineMs,
    'default deadline of a call',
    100,
  );
  readonly 'limits.call_deadline_ms_max': Defaulted<number> = time(
    defaultGrpcLimits.callDeadlineMsMax,
    'maximum deadline of a call; longer deadlines are shortened to this',
    100,
  );
  readonly 'limits.idempotency_ttl_ms': Defaulted<number> = time(
    defaultGrpcLimits.idempotencyTtlMs,
    'how long a repeat with the same idempotency key returns the first result',
    1000,
  );
  readonly 'limits.handshakes_in_flight_max': Defaulted<number> = count(
    defaultGrpcLimits.handshakesInFlightMax,
    'concurrent TLS handshakes per port; more connections are closed',
    16,
  );
  readonly 'limits.handshakes_per_second_max': Defaulted<number> = count(
    defaultGrpcLimits.handshakesPerSecondMax,
    'sustained rate of TLS handshakes per second; each blocks the event loop for about 1 ms',
    10,
  );
  readonly 'limits.handshake_ms_max': Defaulted<number> & Field<'handshakeTimeoutMs'> = {
    ...time(
      defaultGrpcLimits.handshakeTimeoutMs,
      'a connection whose TLS handshake takes longer is closed',
      1000,
    ),
    field: 'handshakeTimeoutMs',
  };
  readonly 'limits.connection_age_ms': Defaulted<number> = time(
    defaultGrpcLimits.connectionAgeMs,
    'maximum age of a TLS connection, so that it cannot outlive its certificate for long',
    10_000,
  );
  readonly 'limits.streams_max': Defaulted<number> & Field<false> = {
    schema: integer(1, countMax),
    help: 'total calls and streams on the client port; more get RESOURCE_EXHAUSTED',
    fallback: defaultTrafficLimits.streamsMax,
    field: false,
  };
  readonly 'limits.connection_bytes_max': Defaulted<number> & Field<false> = {
    schema: bytes(streamBytesMin),
    help: 'request and response bytes buffered per connection; above this its streams are closed',
    fallback: defaultTrafficLimits.connectionBytesMax,
    format: bytesText,
    field: false,
  };
  readonly 'limits.held_bytes_max': Defaulted<number> & Field<false> = {
    schema: bytes(streamBytesMin),
    help: 'request and response bytes buffered across all connections',
    fallback: defaultTrafficLimits.totalBytesMax,
    format: bytesText,
    field: false,
  };
}
