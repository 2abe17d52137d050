/** Parses, caps and defers the `grpc-timeout` request header. */
import type { IncomingHttpHeaders } from 'node:http2';
import type { Metadata } from '@grpc/grpc-js';

/** As lenient as grpc-js, whose clients may rely on that. */
const timeoutPattern = /([0-9]{1,16})\s*([HMSmun])/;
const unitMs: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 0.001,
  n: 0.000_001,
};

/** About 23 days: fits in 31 bits of milliseconds, and far exceeds any deadline a node grants. */
const timeoutSecondsMax = 2_000_000;

/** Returns the timeout in ms: Infinity if there is no header, undefined if it is malformed. */
export function timeoutOf(headers: IncomingHttpHeaders): number | undefined {
  const text = headers['grpc-timeout'];
  if (text === undefined) return Number.POSITIVE_INFINITY;
  const [, count, unit = ''] = timeoutPattern.exec(String(text)) ?? [];
  return count === undefined ? undefined : Number(count) * (unitMs[unit] ?? 0);
}

/**
 * Caps the header in place. grpc-js truncates the timeout to 32 bits, so a longer one would wrap
 * and expire early.
 */
export function capTimeout(headers: IncomingHttpHeaders): void {
  if (headers['grpc-timeout'] === undefined) return;
  const timeoutMs = timeoutOf(headers) ?? 0;
  if (timeoutMs > timeoutSecondsMax * 1_000) headers['grpc-timeout'] = `${timeoutSecondsMax}S`;
}

const deferredHeader = 'cashe-deferred-timeout';

/** Renames the header, so that grpc-js passes it to the call's handler and does not enforce it. */
export function deferTimeout(headers: IncomingHttpHeaders): void {
  if (headers['grpc-timeout'] === undefined) return;
  headers[deferredHeader] = headers['grpc-timeout'];
  delete headers['grpc-timeout'];
}

/** Returns the timeout in ms that `deferTimeout` has left to the handler, if it is valid. */
export function deferredTimeoutOf(metadata: Metadata): number | undefined {
  const [text] = metadata.get(deferredHeader);
  return text === undefined ? undefined : timeoutOf({ 'grpc-timeout': String(text) });
}
