/**
 * Creates a node's spans, using only the OpenTelemetry API package. A node never starts a trace: it
 * continues those sampled by a caller, if a tracer provider is registered in the process.
 *
 * - `cashe.session.write`, `cashe.session.read`, `cashe.unary.*` and `cashe.rest.*` last from
 *   request to response on the receiving node.
 * - `cashe.forward` on a follower, and `cashe.forwarded.write` or `cashe.forwarded.read` on the
 *   leader, cover a forwarded request.
 * - `cashe.propose`, `cashe.replicate` and `cashe.apply` last until the leader has appended,
 *   committed (with `acknowledged` events) and applied the entry.
 * - `cashe.sync` on the leader and `cashe.append` on a follower last until the local sync.
 * - `cashe.read` lasts from when a replica queues a read until it serves it.
 */
import { formatTraceparent, parseTraceparent } from '@cashe/codec';
import {
  type Attributes,
  type Context,
  ProxyTracerProvider,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  TraceFlags,
  type TracerProvider,
  trace,
} from '@opentelemetry/api';

const noProvider: TracerProvider = new ProxyTracerProvider().getDelegate();

/** The span attribute that holds the node id. */
const nodeAttribute = 'cashe.node';

export class Tracing {
  readonly #nodeId: string;
  readonly #version: string;

  constructor(nodeId: string, version: string) {
    this.#nodeId = nodeId;
    this.#version = version;
  }

  /** Starts a server span. Returns undefined if the call is not sampled or there is no provider. */
  received(name: string, traceparent: unknown, attributes: Attributes): NodeSpan | undefined {
    return this.#start(name, SpanKind.SERVER, traceparent, attributes);
  }

  /** Starts a client span, for a call to another node. */
  sent(name: string, traceparent: unknown, attributes: Attributes): NodeSpan | undefined {
    return this.#start(name, SpanKind.CLIENT, traceparent, attributes);
  }

  /** Starts an internal span, for work within this node. */
  done(name: string, traceparent: unknown, attributes: Attributes): NodeSpan | undefined {
    return this.#start(name, SpanKind.INTERNAL, traceparent, attributes);
  }

  #start(
    name: string,
    kind: SpanKind,
    traceparent: unknown,
    attributes: Attributes,
  ): NodeSpan | undefined {
    if (typeof traceparent !== 'string') return undefined;
    const provider = trace.getTracerProvider();
    if (isNothing(provider)) return undefined;
    const parent = contextOf(traceparent);
    if (parent === undefined) return undefined;
    const named = { ...attributes, [nodeAttribute]: this.#nodeId };
    // Fetch the tracer every time: a cached one would be stale if the provider were replaced.
    const tracer = provider.getTracer('@cashe/server', this.#version);
    const span = tracer.startSpan(`cashe.${name}`, { kind, attributes: named }, parent);
    if (isSampled(span)) return new NodeSpan(span);
    span.end();
    return undefined;
  }
}

/** A sampled span, which must be ended exactly once. */
export class NodeSpan {
  readonly #span: Span;

  constructor(span: Span) {
    this.#span = span;
  }

  /** The W3C traceparent for child spans, on this node or another. */
  get traceparent(): string {
    const { traceId, spanId } = this.#span.spanContext();
    return formatTraceparent({ traceId, spanId, sampled: true });
  }

  /** Links this span to a call from another trace that shares its batch. */
  joined(traceparent: string): void {
    const other = parseTraceparent(traceparent);
    if (other === undefined) return;
    const { traceId, spanId } = other;
    this.#span.addLink({ context: { traceId, spanId, traceFlags: TraceFlags.SAMPLED } });
  }

  event(name: string, attributes: Attributes): void {
    this.#span.addEvent(name, attributes);
  }

  set(attributes: Attributes): void {
    this.#span.setAttributes(attributes);
  }

  /** Ends the span. Any `code` other than OK marks it as an error. */
  end(code = 'OK'): void {
    if (code !== 'OK') {
      this.#span.setAttribute('cashe.code', code);
      this.#span.setStatus({ code: SpanStatusCode.ERROR });
    }
    this.#span.end();
  }
}

/** Whether `provider` is the no-op that the API returns when none is registered. */
function isNothing(provider: TracerProvider): boolean {
  return provider instanceof ProxyTracerProvider && provider.getDelegate() === noProvider;
}

function isSampled(span: Span): boolean {
  return (span.spanContext().traceFlags & TraceFlags.SAMPLED) !== 0;
}

function contextOf(traceparent: string): Context | undefined {
  const parent = parseTraceparent(traceparent);
  if (parent?.sampled !== true) return undefined;
  const { traceId, spanId } = parent;
  const traceFlags = TraceFlags.SAMPLED;
  return trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags, isRemote: true });
}
