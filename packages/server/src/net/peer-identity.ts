/**
 * Identifies the peer of a TLS connection by the single URI in its verified certificate,
 * `spiffe://cashe/<kind>/<name>`. Host names and the subject are not used for identity.
 */
import { TLSSocket } from 'node:tls';

export interface CertificateIdentity {
  readonly kind: 'node' | 'admin' | 'client';
  readonly name: string;
}

/** `node/<id>`, `admin/<name>` or `client/<name>`. */
export function principalName({ kind, name }: CertificateIdentity): string {
  return `${kind}/${name}`;
}

/**
 * Returns the principal in a connection's verified client certificate; undefined without TLS, a
 * certificate or a Cashe identity. Reading a certificate takes about 50 µs, so call this once per
 * connection and not per call.
 */
export function principalOfSocket(socket: unknown): string | undefined {
  const identity = identityOfSocket(socket);
  return identity && principalName(identity);
}

/** Like `principalOfSocket`, but returns the kind and name separately. */
export function identityOfSocket(socket: unknown): CertificateIdentity | undefined {
  if (!(socket instanceof TLSSocket) || !socket.authorized) return undefined;
  // getPeerCertificate returns an empty object if there is no certificate.
  return identityOfNames(socket.getPeerCertificate()?.subjectaltname);
}

/**
 * Extracts the identity from Node's subjectAltName string. An X.509 SVID has exactly one URI
 * (SPIFFE X509-SVID, section 2); a certificate with several is ambiguous and has no identity.
 */
export function identityOfNames(names: string | undefined): CertificateIdentity | undefined {
  const uris = alternativeNames(names ?? '')?.filter((name) => name.startsWith('URI:'));
  const uri = uris?.length === 1 ? uris[0] : undefined;
  const match = /^URI:spiffe:\/\/cashe\/(node|admin|client)\/([A-Za-z0-9._-]{1,64})$/.exec(
    uri ?? '',
  );
  const [, kind, name] = match ?? [];
  if (name === undefined || name === '.' || name === '..') return undefined;
  if (kind !== 'node' && kind !== 'admin' && kind !== 'client') return undefined;
  return { kind, name };
}

/**
 * Splits a list such as `DNS:a, URI:b`. Node writes ambiguous names as JSON strings, so commas
 * inside quotes are not separators. Returns undefined if any part cannot be parsed.
 */
function alternativeNames(text: string): readonly string[] | undefined {
  const names: string[] = [];
  const pattern = /([^:,"]+:(?:"(?:[^"\\]|\\.)*"|[^,"]*))(?:, |$)/y;
  while (pattern.lastIndex < text.length) {
    const name = pattern.exec(text)?.[1];
    if (name === undefined) return undefined;
    names.push(name);
  }
  return names;
}
