/** Sends a call on its own, as a stock client would, through the pool of nodes. */
import { endable, endingWith } from '../api/iterators.js';
import { infoOf } from '../commands/command-info.js';
import { CasheError } from '../core/error.js';
import { realTimers } from '../core/real-timers.js';
import { WAIT_MS_MAX } from '../handlers/waits.js';
import type { GrpcCallOptions, MetadataValues, RpcOptions } from '../rpc/types.js';
import type { ClientParts } from './local-call.js';
import type { Rpc } from './rpc.js';
import type { Message } from './schema.js';
import { resumptionOf } from './stream-resumption.js';

export type RemoteParts = Pick<ClientParts, 'rpcs' | 'startSpan'> &
  Partial<Pick<ClientParts, 'onLockAcquired'>>;

/** Each of its messages has the whole state, so it can end with `close`. */
const TOPOLOGY = 'cluster.watchTopology';

export async function remoteUnary(
  rpc: Rpc,
  { rpcs, startSpan, onLockAcquired }: RemoteParts,
  request: Message,
  options: GrpcCallOptions,
  beganMs: number = realTimers.nowMs(),
): Promise<Message> {
  let attemptMs = beganMs;
  const onAttempt = (): void => {
    attemptMs = realTimers.nowMs();
  };
  const span = startSpan?.(rpc.name, 1);
  const metadata = span && { traceparent: span.traceparent, ...valuesOf(options.metadata) };
  const routed = { ...options, ...routeOf(request), onAttempt, ...(metadata && { metadata }) };
  try {
    const response = rpc.decode(await rpcs.unary(rpc.method, rpc.encode(request), routed));
    span?.ended(undefined);
    if (rpc.name === 'locks.acquire') onLockAcquired?.();
    // A node counts a lock's validity from the attempt, but the caller counts from the call.
    if ('validMs' in response) {
      response['validMs'] = Number(response['validMs']) + Math.floor(attemptMs - beganMs);
    }
    return response;
  } catch (error) {
    span?.ended(error instanceof CasheError ? error : undefined);
    throw error;
  }
}

export function remoteStream(
  rpc: Rpc,
  { rpcs }: RemoteParts,
  request: Message,
  options: GrpcCallOptions,
): AsyncIterableIterator<object> {
  const isTopology = rpc.name === TOPOLOGY;
  const settings = { ...options, timesEachMessage: rpc.name.startsWith('cluster.backup') };
  return endable(async function* (ended) {
    const resumption = resumptionOf(rpc.name, request);
    const again = resumption && (() => rpc.encode(resumption.request()));
    const stream = rpcs.stream(rpc.method, again ?? rpc.encode(request), settings);
    let hasBegun = false;
    try {
      for await (const message of endingWith(ended, stream)) {
        hasBegun = true;
        if (resumption !== undefined) yield resumption.received(rpc.decode(message));
        else yield rpc.method.staysEncoded ? message : rpc.decode(message);
      }
    } catch (error) {
      const isClosed = error instanceof CasheError && error.code === 'CLOSED';
      if (!(isTopology && hasBegun && isClosed)) throw error;
    }
  });
}

function valuesOf(metadata: GrpcCallOptions['metadata'] = {}): MetadataValues {
  return (typeof metadata.toJSON === 'function' ? metadata.toJSON() : metadata) as MetadataValues;
}

/** Any node forwards, so a request whose keys are in several shards only takes longer. */
function routeOf(request: Message): Pick<RpcOptions, 'key' | 'waitMs'> {
  const { args, waitMs = 0 } = request;
  const key = firstKeyOf(request);
  if (key !== undefined || !Array.isArray(args) || typeof args[0] !== 'string') {
    return { key, waitMs: Math.min(Number(waitMs), WAIT_MS_MAX) };
  }
  const command = infoOf(args);
  const wait = command.waitOf(args);
  // A command's timeout of 0 means no limit.
  return {
    key: command.keysOf(args)[0],
    waitMs: wait && Math.min(wait.timeoutMs || Infinity, WAIT_MS_MAX),
  };
}

function firstKeyOf(part: unknown): string | undefined {
  if (typeof part !== 'object' || ArrayBuffer.isView(part)) return undefined;
  for (const [name, value] of Object.entries(part as object)) {
    const first: unknown = Array.isArray(value) ? value[0] : value;
    const key = /^(keys?|source)$/.test(name) ? (first as string) : firstKeyOf(first);
    if (key) return key;
  }
  return undefined;
}
