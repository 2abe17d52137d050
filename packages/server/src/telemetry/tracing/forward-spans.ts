/**
 * Tracing of traffic between nodes. A forwarded call gets a span on the sender and one on the
 * leader; a sampled log entry gets a span on each follower.
 */
import { Code, codeName, type ReadBatch, type WriteBatch } from '@cashe/codec';
import type { ForwardedCall, ForwardedResponse, Transport } from '@cashe/host';
import type { AppendSpans, ReplicatedTraces } from './replication-spans.js';
import type { Tracing } from './tracing.js';

type BatchCall = Extract<ForwardedCall, { readonly kind: 'write' | 'read' }>;
type Done = (response: ForwardedResponse | undefined) => void;

interface Spans {
  readonly tracing: Tracing;
  readonly replicated: ReplicatedTraces;
  readonly appends: AppendSpans;
}

/** Wraps the transport to add spans for sampled calls and entries. */
export function tracedTransport(transport: Transport, spans: Spans): Transport {
  const { tracing, replicated, appends } = spans;
  return {
    setPeers: (peers) => transport.setPeers(peers),
    isConnected: (replica) => transport.isConnected(replica),
    send: (group, message) => {
      appends.responded(group, message);
      transport.send(group, replicated.withTraces(group, message));
    },
    flush: () => transport.flush(),
    sendSnapshot: (group, message, source, done) =>
      transport.sendSnapshot(group, message, source, done),
    forward: (to, call, done) => {
      const traced = traceparentOf(call);
      const span = tracing.sent('forward', traced, { 'cashe.replica': to.replicaId });
      if (span === undefined) transport.forward(to, call, done);
      else transport.forward(to, within(call, span.traceparent), ending(span, done));
    },
    close: () => transport.close(),
  };
}

/** Runs `serve` for a forwarded call, inside a server span if the call is sampled. */
export function tracedForwarded(
  tracing: Tracing,
  call: ForwardedCall,
  respond: (response: ForwardedResponse) => void,
  serve: (call: ForwardedCall, respond: (response: ForwardedResponse) => void) => void,
): void {
  const span = tracing.received(`forwarded.${call.kind}`, traceparentOf(call), {});
  if (span === undefined) {
    serve(call, respond);
    return;
  }
  serve(within(call, span.traceparent), (served) => {
    span.end(codeOf(served));
    respond(served);
  });
}

function ending(span: { end(code: string): void }, done: Done): Done {
  return (response) => {
    span.end(response === undefined ? 'UNKNOWN_OUTCOME' : codeOf(response));
    done(response);
  };
}

function codeOf(response: ForwardedResponse): string {
  if (!('code' in response) || response.code === Code.OK) return 'OK';
  return codeName(response.code);
}

function isBatch(call: ForwardedCall): call is BatchCall {
  return call.kind === 'write' || call.kind === 'read';
}

function traceparentOf(call: ForwardedCall): string | undefined {
  return isBatch(call) ? call.batch.traceparent : undefined;
}

/**
 * Returns the call with a new traceparent. Everything else is unchanged, so that retries are still
 * deduplicated.
 */
function within(call: ForwardedCall, traceparent: string): ForwardedCall {
  if (call.kind === 'write') {
    const batch: WriteBatch = { ...call.batch, traceparent };
    return { ...call, batch };
  }
  if (call.kind !== 'read') return call;
  const batch: ReadBatch = { ...call.batch, traceparent };
  return { ...call, batch };
}
