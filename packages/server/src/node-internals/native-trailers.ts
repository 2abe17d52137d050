/**
 * Submits an HTTP/2 stream's trailers through its native handle, without Node's usual delay.
 *
 * A unary response then leaves in one write. Without this, the trailers follow later, and if the
 * node dies in between, gRPC does not retry the call.
 */
import type { ServerHttp2Stream } from 'node:http2';

/** A native call with the wrong arguments aborts the process, so later versions must be checked. */
const NODE_MAJOR_MAX = 26;
export const hasNativeTrailers: boolean =
  Number.parseInt(process.versions.node, 10) <= NODE_MAJOR_MAX;
/** Node's packed header list: name and value, each ended by NUL, a flags byte, and the count. */
const OK_TRAILERS = ['grpc-status\x000\x00\x00', 1] as const;

interface NativeStream {
  trailers(list: typeof OK_TRAILERS): number;
}

/** Ends the stream with gRPC's OK. Returns false, leaving it untouched, if Node.js cannot. */
export function endWithNativeTrailers(stream: ServerHttp2Stream): boolean {
  const handle = hasNativeTrailers ? handleOf(stream) : undefined;
  if (handle === undefined) return false;
  stream.on('wantTrailers', () => handle.trailers(OK_TRAILERS));
  stream.end();
  // `end` alone marks the end of the data only after the write has completed.
  stream._final(() => undefined);
  return true;
}

const alreadyClosed = new Error('the stream has closed');

/**
 * Call it from the callback of a stream's last write. With native trailers the stream has closed by
 * then, and Node.js would build an error that nobody receives, for a tenth of a small call's time.
 */
export function skipClosedError(stream: { readonly destroyed: boolean }): void {
  const state = (stream as { _writableState?: { errored: Error | null } })._writableState;
  if (hasNativeTrailers && stream.destroyed && state !== undefined) state.errored ??= alreadyClosed;
}

function handleOf(stream: ServerHttp2Stream): NativeStream | undefined {
  const key = Object.getOwnPropertySymbols(stream).find((one) => one.description === 'kHandle');
  const handle: NativeStream | undefined = key && Reflect.get(stream, key);
  return typeof handle?.trailers === 'function' ? handle : undefined;
}
