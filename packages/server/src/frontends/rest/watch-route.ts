/** `GET /v1/watch`: what changes, as server-sent events (R23). */
import { PassThrough } from 'node:stream';
import {
  type Change,
  decodeWatchPart,
  type GroupPosition,
  positionsIn,
  positionsText,
  type WatchPart,
  type WatchQuery,
} from '@cashe/codec';
import { Quotas } from '@cashe/host';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { Authenticated } from '../shared/authenticate.js';
import { CallError, invalidArgument, refused } from '../shared/failure.js';
import { watchKeys } from '../shared/key-watch.js';
import { errorBody, failureOfRequest, sendFailure } from './error-replies.js';
import type { RouteParts } from './parts.js';
import { otherErrors, query } from './schemas.js';
import { type HttpFailure, publicFailure } from './status.js';

interface WatchParameters {
  readonly key?: string;
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly previous_values?: boolean;
  readonly after?: string;
}

/** How long a browser waits before it connects again, ms. */
const retryMs = 1_000;

export function addWatchRoute(scope: FastifyInstance, { limits, node, served }: RouteParts): void {
  const streams = new Quotas('watchStreams', () => limits.watchesMax);
  scope.setErrorHandler((error, request, reply) => {
    const failure = failureOfRequest(error, request, node.log);
    if (isEventSource(request) && isTemporary(failure)) sendRetry(request, reply, failure);
    else sendFailure(reply, failure, errorBody);
  });
  scope.get('/watch', { schema: watchSchema }, async (request, reply) => {
    const caller = served.callerOf(request);
    const asked = queryOf(request);
    if (!streams.take(caller.origin, 1)) {
      node.dispatcher.reporters?.refused('streams');
      throw refused('RESOURCE_EXHAUSTED', `${streams.refusal}: use another node`);
    }
    const events = new PassThrough();
    events.once('close', () => streams.give(caller.origin, 1));
    try {
      await begin({ events, caller, asked, reply }, node.dispatcher);
    } catch (error) {
      events.destroy();
      throw error;
    }
    // Nobody may be left who hears it.
    return events.destroyed ? reply.hijack() : reply.send(events);
  });
}

function isEventSource({ headers }: FastifyRequest): boolean {
  return /text\/event-stream/i.test(headers.accept ?? '') || headers['last-event-id'] !== undefined;
}

function isTemporary(failure: HttpFailure): boolean {
  return [429, 503, 504].includes(publicFailure(failure).status);
}

/**
 * An EventSource gives up permanently on any status other than 200, but reconnects when a stream
 * ends. So a temporary failure is sent as an empty stream, with the reason in a comment.
 */
function sendRetry(request: FastifyRequest, reply: FastifyReply, failure: HttpFailure): void {
  // The blank line sets the client's last event id to that of this stream, so it is repeated.
  const positions = positionsIn(String(request.headers['last-event-id'] ?? '')) ?? [];
  const lines = [
    `: ${JSON.stringify(errorBody(failure))}`,
    `retry: ${Math.ceil(Math.max(retryMs, failure.retryAfterMs ?? 0))}`,
    ...(positions.length > 0 ? [`id: ${positionsText(positions)}`] : []),
  ];
  reply
    .code(200)
    .type('text/event-stream')
    .send(`${lines.join('\n')}\n\n`);
}

interface Beginning {
  readonly events: PassThrough;
  readonly caller: Authenticated;
  readonly asked: WatchQuery;
  readonly reply: FastifyReply;
}

/** Resolves once the watch stands; before that a failure still has a status to be told by. */
function begin(
  { asked, caller, events, reply }: Beginning,
  dispatcher: RouteParts['node']['dispatcher'],
): Promise<void> {
  const positions = new Map<number, GroupPosition>();
  reply.type('text/event-stream').header('cache-control', 'no-store');
  return new Promise((resolve, reject) => {
    const stop = watchKeys(dispatcher, caller, asked, {
      send: (part, taken) => {
        if (positions.size === 0) events.write(`retry: ${retryMs}\n\n`);
        events.write(eventsOf(decodeWatchPart(part), positions), () => taken());
        resolve();
      },
      // Whoever has heard something comes back with the last id, and is told by then what is wrong.
      end: (failure) => {
        reject(new CallError(failure));
        events.end();
      },
    });
    events.once('close', () => {
      stop();
      resolve();
    });
    reply.raw.once('close', () => events.destroy());
  });
}

function queryOf(request: FastifyRequest): WatchQuery {
  const parameters = request.query as WatchParameters;
  const { after, end, key, prefix = '', start } = parameters;
  const last = request.headers['last-event-id'];
  const place = typeof last === 'string' && last !== '' ? last : after;
  const positions = place === undefined ? [] : positionsIn(place);
  if (positions === undefined) {
    throw invalidArgument('Last-Event-ID, or after, is no id of an event of this watch');
  }
  const isKey = key !== undefined;
  if (isKey && (parameters.prefix ?? start ?? end) !== undefined) {
    throw invalidArgument('a key is watched alone: without prefix, start and end');
  }
  const previousValues = parameters.previous_values === true;
  return { isKey, prefix: key ?? prefix, start, end, previousValues, positions };
}

/** Without changes only the id is new, which costs no event. */
function eventsOf(part: WatchPart, positions: Map<number, GroupPosition>): string {
  const { changes, gap } = part;
  const [{ group } = { group: 0 }] = part.positions;
  let text = '';
  const tell = (kind: string, data: object): void => {
    text += `id: ${positionsText(positions.values())}\nevent: ${kind}\n`;
    text += `data: ${JSON.stringify(data)}\n\n`;
  };
  for (const change of changes) {
    const { ordinal, revision } = change;
    positions.set(group, { group, revision, ordinal: ordinal + 1 });
    tell(change.kind, dataOf(change));
  }
  for (const position of part.positions) positions.set(position.group, position);
  if (gap !== undefined) tell('gap', { reason: gap.reason });
  return text === '' ? `id: ${positionsText(positions.values())}\n\n` : text;
}

function dataOf(change: Change): object {
  const { kind, previousRevision, previousValue, revision, ttlMs, version } = change;
  return {
    key: viewOf(change.key).toString(),
    revision,
    ...(kind === 'set' && { value: viewOf(change.value).toString('base64'), version }),
    ...(ttlMs !== undefined && { ttl_ms: ttlMs }),
    previous_revision: previousRevision,
    ...(previousValue && { previous_value: viewOf(previousValue).toString('base64') }),
  };
}

function viewOf({ buffer, byteLength, byteOffset }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

const text = { type: 'string' };

const watchSchema = {
  operationId: 'watch',
  summary: 'What changes, as it happens',
  description:
    'Server-sent events, one for each change, in order: `set`, and of removals `delete`, ' +
    '`expire`, `evict`, `clear` and `invalidate`, with the key, its revision, and of a `set` the ' +
    'value in base64. `gap` says that some were missed: read what is needed again. A browser ' +
    'comes back by itself with `Last-Event-ID`, and misses nothing; any node takes it.',
  querystring: query({
    key: { ...text, minLength: 1, description: 'Only this key.' },
    prefix: { ...text, description: 'Only keys that begin with it.' },
    start: { ...text, description: 'From this key on.' },
    end: { ...text, description: 'Only keys before this one.' },
    previous_values: { type: 'boolean', description: 'Tell the value that was there, too.' },
    after: { ...text, description: 'The id of an event to go on behind; also `Last-Event-ID`.' },
  }),
  response: {
    200: { description: 'The events.', content: { 'text/event-stream': { schema: text } } },
    ...otherErrors,
  },
};
