/** A node's metrics and tracing. Created first, then passed to every component that reports. */

import type { Cluster, ClusterPorts, HostObserver, HostTracer, NodeCalls } from '@cashe/host';
import type { HttpOptions } from '../../config/options.js';
import type { PeerHandler, PeerTransport } from '../../rpc/index.js';
import { packageVersion } from '../../system/version.js';
import { Metrics } from '../../telemetry/metrics/metrics.js';
import type { Reporters } from '../../telemetry/metrics/reporters.js';
import type { NodeSources } from '../../telemetry/metrics/sources.js';
import { tracedForwarded, tracedTransport } from '../../telemetry/tracing/forward-spans.js';
import { hostTracer } from '../../telemetry/tracing/host-spans.js';
import { AppendSpans, ReplicatedTraces } from '../../telemetry/tracing/replication-spans.js';
import { Tracing } from '../../telemetry/tracing/tracing.js';

interface ObservedParts extends Pick<ClusterPorts, 'transport'> {
  readonly tracer: HostTracer;
  readonly observer?: HostObserver;
}

export class Observation {
  /** Undefined if no port serves metrics, in which case none are collected. */
  readonly metrics: Metrics | undefined;
  readonly tracing: Tracing;
  readonly #replicated = new ReplicatedTraces();
  readonly #appends: AppendSpans;

  constructor(nodeId: string, http: HttpOptions, sources: NodeSources) {
    const version = packageVersion();
    const isServed = http.rest !== undefined || http.metrics !== undefined;
    const build = { version, nodeVersion: process.version };
    this.metrics = isServed ? new Metrics(sources, build) : undefined;
    this.tracing = new Tracing(nodeId, version);
    this.#appends = new AppendSpans(this.tracing);
  }

  get reporters(): Reporters | undefined {
    return this.metrics?.reporters;
  }

  /** The host's telemetry hooks, and the transport wrapped with tracing. */
  clusterPorts(transport: PeerTransport): ObservedParts {
    const observer = this.metrics?.host;
    return {
      transport: tracedTransport(transport, {
        tracing: this.tracing,
        replicated: this.#replicated,
        appends: this.#appends,
      }),
      tracer: hostTracer(this.tracing, this.#replicated),
      ...(observer && { observer }),
    };
  }

  /** Returns a handler that traces peer messages and passes them to the host. */
  received(host: Cluster['host']): PeerHandler['onMessage'] {
    return (group, message) => {
      this.#appends.received(group, message);
      host.receive(group, message);
    };
  }

  /** Returns a handler that traces and serves the requests that other nodes forward. */
  forwarded(calls: NodeCalls): PeerHandler['onForwarded'] {
    return (call, from, response) =>
      tracedForwarded(this.tracing, call, response, (traced, done) =>
        calls.forwarded(traced, from, done),
      );
  }

  close(): void {
    this.metrics?.close();
  }
}
