/** Runs a client's subscriptions over KV.Subscribe. */
import { createReader, createWriter, type WireReader } from '@cashe/codec';
import type { Core } from '../core/index.js';
import { realTimers } from '../core/real-timers.js';
import { StreamConnector } from '../transport/stream-connector.js';
import type { TlsSource } from '../transport/tls-source.js';
import type { TokenSource } from '../transport/token.js';
import {
  type ReceivedMessage,
  type SubscriptionPart,
  type SubscriptionQuery,
  Subscriptions,
} from './subscriptions.js';

/** Messages are lost for as long as a hung node goes unnoticed, so it is pinged often. */
const KEEPALIVE_MS = 1_500;

export function grpcSubscriptions(
  core: Core,
  tls: TlsSource | undefined,
  token: TokenSource | undefined,
): Subscriptions {
  const method = { path: '/cashe.v1.KV/Subscribe', encode: encodeQuery, decode: decodePart };
  const isExcused = (): boolean => {
    const nowMs = realTimers.nowMs();
    return core.pauses.extend(nowMs) > nowMs;
  };
  const keepalive = { intervalMs: KEEPALIVE_MS, isExcused };
  const connector = new StreamConnector(method, tls, token, keepalive);
  return new Subscriptions({ core, connector, time: realTimers, fraction: () => Math.random() });
}

function encodeQuery(query: SubscriptionQuery): Uint8Array {
  const writer = createWriter();
  for (const name of query.channels) writer.bytesAlways(4, name);
  for (const name of query.patterns) writer.bytesAlways(5, name);
  for (const name of query.shardChannels) writer.bytesAlways(6, name);
  writer.string(7, query.clusterId ?? '');
  return writer.finish();
}

const GAP_OVERFLOW = 1;
const NO_BYTES: Uint8Array = new Uint8Array(0);

function decodePart(bytes: Uint8Array): SubscriptionPart {
  const reader = createReader(bytes);
  const messages: ReceivedMessage[] = [];
  let gap = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x10) gap = reader.uint32();
    else if (tag === 0x1a) messages.push(readMessage(reader));
    else reader.skip(tag);
  }
  if (gap === 0) return { gap: undefined, messages };
  return { gap: gap === GAP_OVERFLOW ? 'overflow' : 'interrupted', messages };
}

/** Reads each string field and its binary counterpart alike. */
function readMessage(reader: WireReader): ReceivedMessage {
  const outer = reader.enter();
  let [channel, message] = [NO_BYTES, NO_BYTES];
  let pattern: Uint8Array | undefined;
  let shard = false;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a || tag === 0x12) channel = reader.view();
    else if (tag === 0x1a || tag === 0x22) pattern = reader.view();
    else if (tag === 0x2a || tag === 0x32) message = reader.view();
    else if (tag === 0x38) shard = reader.bool();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { channel, pattern, message, shard };
}
