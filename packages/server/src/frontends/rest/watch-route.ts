/** `GET /v1/watch`: streams key changes as server-sent events. */

import {
  type Change,
  decodeWatchPart,
  type GroupPosition,
  positionsIn,
  positionsText,
  resumeToken,
  type WatchPart,
  type WatchQuery,
} from '@cashe/codec';
import { CallError, invalidArgument, rejectedCall } from '@cashe/engine/handlers';
import type { Authenticated } from '@cashe/frontend';
import { Quotas } from '@cashe/host';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { watchKeys } from '../shared/key-watch.js';
import { retryMs, retryTemporaryErrors } from './event-stream.js';
import { LazyText, PIECE_BYTES } from './lazy-text.js';
import type { RouteParts } from './parts.js';
import { responseStreamOf } from './route-handlers.js';
import { viewOf } from './scan-route.js';
import { otherErrors, query } from './schemas.js';

interface WatchParameters {
  readonly key?: string;
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly previous_values?: boolean;
  readonly current_values?: boolean;
  readonly after?: string;
}

export function addWatchRoute(scope: FastifyInstance, { limits, node, served }: RouteParts): void {
  const streams = new Quotas(
    'watchStreams',
    () => limits.watchesMax,
    'REST watches at once per node',
  );
  retryTemporaryErrors(scope, node.log, lastPosition);
  scope.get('/watch', { schema: watchSchema }, async (request, reply) => {
    const caller = served.callerOf(request);
    const watchQuery = queryOf(request);
    if (!streams.take(caller.origin, 1)) {
      node.dispatcher.reporters?.rejected('streams');
      throw rejectedCall('RESOURCE_EXHAUSTED', `${streams.rejection}: use another node`);
    }
    const events = new LazyText();
    events.once('close', () => streams.give(caller.origin, 1));
    try {
      await begin({ events, caller, watchQuery, reply }, node.dispatcher);
    } catch (error) {
      events.destroy();
      throw error;
    }
    // If the client has already disconnected, there is nothing to send.
    return events.destroyed ? reply.hijack() : reply.send(events);
  });
}

function lastPosition(lastEventId: string): string {
  return positionsText(positionsIn(lastEventId) ?? []);
}

interface WatchStart {
  readonly events: LazyText;
  readonly caller: Authenticated;
  readonly watchQuery: WatchQuery;
  readonly reply: FastifyReply;
}

/** Resolves once the watch is established. Until then a failure can still set the HTTP status. */
function begin(
  { watchQuery, caller, events, reply }: WatchStart,
  dispatcher: RouteParts['node']['dispatcher'],
): Promise<void> {
  const positions = new Map<number, GroupPosition>();
  const clusterId = dispatcher.calls.hello()?.clusterId ?? '';
  reply.type('text/event-stream').header('cache-control', 'no-store');
  return new Promise((resolve, reject) => {
    const stop = watchKeys(dispatcher, caller, watchQuery, {
      send: (part, taken) => {
        events.add(eventsOf(decodeWatchPart(part), positions, clusterId), taken);
        resolve();
      },
      // Once streaming has begun, the HTTP status cannot change, so the stream just ends. The
      // client gets the error when it reconnects.
      end: (failure) => {
        reject(new CallError(failure));
        events.end();
      },
      drop: () => responseStreamOf(reply).drop(),
    });
    events.once('close', () => {
      stop();
      resolve();
    });
    responseStreamOf(reply).onEnded(() => events.destroy());
  });
}

function queryOf(request: FastifyRequest): WatchQuery {
  const parameters = request.query as WatchParameters;
  const { after, end, key, prefix = '', start } = parameters;
  const last = request.headers['last-event-id'];
  const place = typeof last === 'string' && last !== '' ? last : after;
  const positions = place === undefined ? [] : positionsIn(place);
  if (positions === undefined) {
    throw invalidArgument('Last-Event-ID or after is not a valid event id');
  }
  const isKey = key !== undefined;
  if (isKey && (parameters.prefix ?? start ?? end) !== undefined) {
    throw invalidArgument('key cannot be combined with prefix, start or end');
  }
  const previousValues = parameters.previous_values === true;
  const currentValues = parameters.current_values === true;
  return { isKey, prefix: key ?? prefix, start, end, previousValues, currentValues, positions };
}

/**
 * Formats a watch response as server-sent events. If it has neither changes nor a gap, the text
 * only updates the event id. It comes in pieces, because all watchers share the response's bytes,
 * but each has its own text.
 */
function* eventsOf(
  part: WatchPart,
  positions: Map<number, GroupPosition>,
  clusterId: string,
): Generator<string> {
  const { changes, gap, phase } = part;
  // Current values belong to no group, and leave the positions as they are.
  const group = part.positions[0]?.group;
  const idLine = (): string => `id: ${resumeToken(positions.values(), clusterId)}\n`;
  let text = positions.size === 0 ? `retry: ${retryMs}\n\n` : '';
  for (const change of changes) {
    const { kind, ordinal, revision } = change;
    if (group !== undefined) positions.set(group, { group, revision, ordinal: ordinal + 1 });
    text += `${idLine()}event: ${kind}\ndata: `;
    for (const piece of dataOf(change)) {
      if (text.length >= PIECE_BYTES) {
        yield text;
        text = '';
      }
      text += piece;
    }
    text += '\n\n';
  }
  for (const position of part.positions) positions.set(position.group, position);
  if (gap !== undefined) {
    text += `${idLine()}event: gap\ndata: ${JSON.stringify({ reason: gap.reason })}\n\n`;
  }
  if (phase === 'begin' || phase === 'complete') text += `${idLine()}event: ${phase}\ndata: {}\n\n`;
  else if (gap === undefined && changes.length === 0) text += `${idLine()}\n`;
  yield text;
}

/** The change as a JSON object. */
function* dataOf(change: Change): Generator<string> {
  const { kind, previousRevision, previousValue, revision, ttlMs, type, version } = change;
  const fields = (some: object): string => JSON.stringify(some).slice(1, -1);
  yield `{${fields({ key: viewOf(change.key).toString(), revision })}`;
  if (kind === 'set') {
    yield* base64Field('value', change.value);
    yield `,${fields({ version })}`;
  }
  yield `,${fields({ type, ttl_ms: ttlMs, previous_revision: previousRevision })}`;
  if (previousValue !== undefined) yield* base64Field('previous_value', previousValue);
  yield '}';
}

function* base64Field(name: string, bytes: Uint8Array): Generator<string> {
  const view = viewOf(bytes);
  yield `,"${name}":"`;
  for (let at = 0; at < view.length; at += PIECE_BYTES) {
    yield view.toString('base64', at, at + PIECE_BYTES);
  }
  yield '"';
}

const text = { type: 'string' };

const watchSchema = {
  operationId: 'watch',
  summary: 'Streams key changes',
  description:
    'Sends one server-sent event per change, in order: `set`, `delete`, `expire`, `evict`, ' +
    '`clear` or `invalidate`. Each has the key and its revision; `set` also has the value in ' +
    'base64. `gap` means that changes were missed, so read the keys again. A browser reconnects ' +
    'automatically and resumes from `Last-Event-ID`, which any node accepts.',
  querystring: query({
    key: { ...text, minLength: 1, description: 'Only this key.' },
    prefix: { ...text, description: 'Only keys with this prefix.' },
    start: { ...text, description: 'The first key (inclusive).' },
    end: { ...text, description: 'Only keys before this one.' },
    previous_values: { type: 'boolean', description: 'Include the previous value.' },
    current_values: {
      type: 'boolean',
      description:
        'Send `begin`, a `set` for each existing key, and `complete`, also after each gap. ' +
        'Changes can be mixed in.',
    },
    after: { ...text, description: 'Resume after this event id, like `Last-Event-ID`.' },
  }),
  response: {
    200: { description: 'The events.', content: { 'text/event-stream': { schema: text } } },
    ...otherErrors,
  },
};
