/**
 * The in-process connection between a proxy session and its own node. The node runs unary gRPC and
 * REST calls in proxy sessions, so that retries after a leader change are deduplicated. The
 * connection uses the same SessionStream as a remote client, without serialization.
 */

import type { SessionResponse } from '@cashe/codec';
import type { Connector, Link, LinkFailure, LinkHandler } from '@cashe/engine';
import type { CasheErrorCode } from '@cashe/engine/api';
import type { CallFailure } from '@cashe/engine/handlers';
import type { DataCalls } from '@cashe/host';
import { type SessionSink, SessionStream, type SessionStreamOptions } from './session-stream.js';
import type { Stalls } from './stalls.js';

interface LocalConnectorOptions extends Omit<SessionStreamOptions, 'onClosed' | 'sink'> {
  readonly stalls?: Pick<Stalls, 'holdsSessions' | 'onReleased'> | undefined;
}

/** Returns a connector that connects to this node regardless of the endpoint. */
export function localConnector(options: LocalConnectorOptions): Connector {
  return { connect: (endpoint, handler) => connect(options, endpoint, handler) };
}

function connect(options: LocalConnectorOptions, endpoint: string, handler: LinkHandler): Link {
  let isOpen = true;
  const unsubscribe = options.stalls?.onReleased(() => handler.onDrain());
  const end = (failure: CallFailure | undefined): void => {
    if (!isOpen) return;
    isOpen = false;
    unsubscribe?.();
    handler.onClosed(linkFailure(failure));
  };
  const sink: SessionSink = {
    // Responses are delivered synchronously, so nothing is ever buffered.
    bufferedBytes: 0,
    send: (response) => {
      if (isOpen) handler.onMessage(towardsHere(response, options.calls, endpoint));
    },
    end,
    reset: end,
  };
  const stream = new SessionStream({ ...options, sink, onClosed: () => undefined });
  return {
    get writable() {
      return options.stalls?.holdsSessions !== true;
    },
    send: (request) => stream.receive(request),
    watchTopology: () => undefined,
    close: () => {
      isOpen = false;
      unsubscribe?.();
      stream.closed();
    },
  };
}

/**
 * Rewrites leader notifications to name this node, which forwards to the real leader. They are
 * still delivered, because the SDK core resends its batches when the leader changes.
 */
function towardsHere(
  response: SessionResponse,
  calls: Pick<DataCalls, 'hello'>,
  endpoint: string,
): SessionResponse {
  if (response.kind !== 'leader' || response.nodeId === '') return response;
  return { ...response, nodeId: calls.hello()?.nodeId ?? '', clientAddress: endpoint };
}

function linkFailure(failure: CallFailure | undefined): LinkFailure {
  if (failure === undefined) return { code: 'UNAVAILABLE', message: 'the stream ended' };
  const code: CasheErrorCode =
    failure.code === 'CLUSTER_MISMATCH' ? 'CLUSTER_MISMATCH' : 'UNAVAILABLE';
  return { code, message: failure.message };
}
