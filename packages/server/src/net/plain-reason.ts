/**
 * Turns connection and call errors into short, readable reasons. grpc-js wraps Node's error codes
 * in text about its internals, with addresses and timestamps. Messages from a Cashe server pass
 * through unchanged.
 */
const reasons: ReadonlyMap<string, string> = new Map([
  ['ECONNREFUSED', 'connection refused'],
  ['ECONNRESET', 'connection reset'],
  ['EPIPE', 'connection reset'],
  ['ETIMEDOUT', 'timed out'],
  ['EHOSTUNREACH', 'host unreachable'],
  ['ENETUNREACH', 'network unreachable'],
  ['EADDRNOTAVAIL', 'no local address left to connect from'],
  ['ENOTFOUND', 'unknown host name'],
  ['EAI_AGAIN', 'the host name could not be looked up'],
]);

/**
 * Turns gRPC status details or a socket error message into a short reason. Timestamps are removed,
 * so that repeats of an error give the same text.
 */
export function plainReason(details: string): string {
  const text = details.replaceAll(timeOfDay, '');
  const wrapped = noConnection.exec(text);
  if (wrapped !== null) return socketReason(wrapped[1] ?? '') ?? 'no connection';
  if (text.startsWith('Deadline exceeded')) return 'timed out';
  if (text.startsWith('Name resolution failed')) return 'unknown host name';
  if (text === 'Connection dropped') return 'connection lost';
  if (overLimit.test(text))
    return 'the remote node reset the stream: a resource limit was exceeded';
  return coded(text) ?? text;
}

const timeOfDay = / ?\([0-9T:.-]+Z\)/g;
/** HTTP/2's ENHANCE_YOUR_CALM, as it appears in a gRPC status and in a write error. */
const overLimit = /^Bandwidth exhausted|NGHTTP2_ENHANCE_YOUR_CALM/;
const noConnection =
  /^No connection established(?:\. Last error: (.*?)(?:\. Resolution note: .*)?)?$/s;

/** Returns undefined if grpc-js gave no cause. */
function socketReason(text: string): string | undefined {
  const reason = text.replace(/^Error: /, '');
  if (reason === '' || reason === 'null') return undefined;
  return coded(reason) ?? reason;
}

function coded(text: string): string | undefined {
  const code = /\b(?:connect|read|write|getaddrinfo) (E[A-Z_]+)\b/.exec(text)?.[1];
  return code === undefined ? undefined : reasons.get(code);
}
