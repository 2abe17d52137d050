/**
 * What a failed connection is called, in words about TLS where that is the reason, and a stream
 * that a server ended at one of its bounds.
 */
export function explained(error: unknown, address: string, isTls: boolean): string {
  const text = textOf(error);
  const server = `the server at ${address}`;
  if (atBound.test(text)) return `${server} ended the stream: it held too much for this client`;
  const reason = isTls ? withTls(text) : withoutTls(text);
  return reason === undefined ? text : reason.replace('SERVER', server);
}

/** HTTP/2's ENHANCE_YOUR_CALM, of a stream and of a connection. */
const atBound = /closed with error code (NGHTTP2_ENHANCE_YOUR_CALM|11$)/;

/**
 * Streams that wait for a connection fail with its error inside; a name may have many addresses.
 * Looked at by their fields, since Node's own errors need not be instances of this realm's Error.
 */
function textOf(error: unknown): string {
  if (typeof error !== 'object' || error === null) return String(error);
  if ('cause' in error && error.cause !== undefined) return textOf(error.cause);
  if ('errors' in error && Array.isArray(error.errors)) return error.errors.map(textOf).join(', ');
  return 'message' in error ? String(error.message) : String(error);
}

function withTls(text: string): string | undefined {
  if (/wrong version number|packet length too long/.test(text)) {
    return 'SERVER does not speak TLS: connect without tls';
  }
  if (/disconnected before secure TLS connection|read ECONNRESET/.test(text)) {
    return `SERVER broke the TLS handshake off: ${text}`;
  }
  if (/alert/.test(text)) return `SERVER refused the TLS handshake: ${text}`;
  if (/certificate|Hostname\/IP does not match|unable to (?:verify|get)/i.test(text)) {
    return `the certificate of SERVER does not verify: ${text}`;
  }
  return undefined;
}

/** What a TLS server of another make sends is no HTTP/2. */
function withoutTls(text: string): string | undefined {
  if (text !== 'Protocol error') return undefined;
  return 'SERVER does not speak HTTP/2 in plain text; if it speaks TLS, connect with tls';
}
