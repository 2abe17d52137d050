/** What the routes with server-sent events share. */
import type { Logger } from '@cashe/host';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { errorBody, failureOfRequest, sendFailure } from './error-replies.js';
import { type HttpFailure, publicFailure } from './status.js';

/** The reconnection delay sent to EventSource clients. */
export const retryMs = 1_000;

/**
 * An EventSource gives up permanently on any status other than 200, but reconnects when a stream
 * ends. So a temporary failure is sent as an empty stream, with the reason in an SSE comment.
 *
 * `idAfter` returns the event id to repeat for a client's Last-Event-ID, or the empty string.
 * Without an id, the blank line that ends the response would reset the client's.
 */
export function retryTemporaryErrors(
  scope: FastifyInstance,
  log: Logger,
  idAfter: (lastEventId: string) => string,
): void {
  scope.setErrorHandler((error, request, reply) => {
    const failure = failureOfRequest(error, request, log);
    if (!isEventSource(request) || !isTemporary(failure)) {
      sendFailure(reply, failure, errorBody);
      return;
    }
    const id = idAfter(String(request.headers['last-event-id'] ?? ''));
    const lines = [
      `: ${JSON.stringify(errorBody(failure))}`,
      `retry: ${Math.ceil(Math.max(retryMs, failure.retryAfterMs ?? 0))}`,
      ...(id === '' ? [] : [`id: ${id}`]),
    ];
    reply
      .code(200)
      .type('text/event-stream')
      .send(`${lines.join('\n')}\n\n`);
  });
}

function isEventSource({ headers }: FastifyRequest): boolean {
  return /text\/event-stream/i.test(headers.accept ?? '') || headers['last-event-id'] !== undefined;
}

function isTemporary(failure: HttpFailure): boolean {
  return [429, 503, 504].includes(publicFailure(failure).status);
}
