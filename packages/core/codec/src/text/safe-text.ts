/** Makes untrusted text safe to show in a terminal, a log line or an error message. */

/** Control characters, line and paragraph separators, and bidirectional overrides. */
const unsafe = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

export function isPrintable(text: string): boolean {
  return text.search(unsafe) < 0;
}

/**
 * Replaces unsafe characters, except those in `kept`, with `\uXXXX`. JSON and double-quoted YAML
 * strings keep their meaning.
 */
export function printable(text: string, kept = ''): string {
  return text.replace(unsafe, (char) =>
    kept.includes(char) ? char : `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Hides the credentials of URLs and the contents of private keys anywhere in a message. */
export function redactSecrets(message: string): string {
  return message
    .replace(/:\/\/\S{0,2048}@/g, '://***@')
    .replace(/-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*-----|$)/gs, '(private key)');
}

/** Hides the parts of an address that may hold credentials: user info and parameters. */
export function redactAddress(address: string): string {
  const scheme = /^[a-z][a-z0-9+.-]*:\/\//i.exec(address)?.[0] ?? '';
  const rest = address.slice(scheme.length);
  const userEnd = rest.lastIndexOf('@');
  // An @ after `name=` may be inside a parameter, so what follows it is not known to be the host.
  if (userEnd >= 0 && /[?,;].*=/s.test(rest.slice(0, userEnd))) return `${scheme}***`;
  const host = rest.slice(userEnd + 1).replace(/([?#]|[,; ](?=.*=)).*$/s, '$1***');
  return `${scheme}${userEnd < 0 ? '' : '***@'}${host}`;
}
