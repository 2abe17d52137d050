/**
 * Reads the certificates that a peer has sent. On some Node.js versions, such as 20 and 26.8,
 * `getPeerX509Certificate()` removes the intermediate ones from the connection and leaks them.
 */
import { X509Certificate } from 'node:crypto';
import type { EventEmitter } from 'node:events';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { type Chain, chainsOf, isValidAt } from './certificate-chain.js';

/** These versions make that call themselves, before a server sees the connection. */
const DISCARDING_VERSIONS = /^26\.[89]\./;
const SAVED = Symbol('sent certificates');

/** Reads each client's certificates before Node.js discards them, on the versions that do. */
export function saveSentCertificates(server: EventEmitter): void {
  if (!DISCARDING_VERSIONS.test(process.versions.node)) return;
  // No other public event has the socket before its handshake ends. The line is a secret.
  server.on('keylog', (_line: Buffer, socket: TLSSocket) => {
    if (Reflect.has(socket, SAVED)) return;
    Reflect.set(socket, SAVED, undefined);
    socket.prependOnceListener('secure', () => Reflect.set(socket, SAVED, sentBy(socket)));
  });
}

export class PeerChains {
  readonly #trusted: readonly X509Certificate[];
  readonly #hasCycle: boolean;

  constructor(trusted: readonly X509Certificate[]) {
    this.#trusted = trusted;
    this.#hasCycle = hasCycle(trusted);
  }

  /** The chains from the peer's certificate to a trusted CA. Call this once per connection. */
  of(socket: TLSSocket, nowMs: number): readonly Chain[] {
    const saved: readonly X509Certificate[] | undefined = Reflect.get(socket, SAVED);
    if (saved !== undefined) return chainsOf(saved, this.#trusted, nowMs);
    // Node.js links each certificate to its first issuer. So does OpenSSL, if that one is valid.
    const linked = this.#hasCycle ? [] : linkedFrom(socket.getPeerCertificate(true));
    const isUsual = linked.every((one) => isValidAt(one, nowMs));
    const chains = isUsual ? chainsOf(linked, this.#trusted, nowMs) : [];
    return chains.length > 0 ? chains : chainsOf(sentBy(socket), this.#trusted, nowMs);
  }
}

/** A root is its own issuer. */
function linkedFrom(leaf: DetailedPeerCertificate): readonly X509Certificate[] {
  const linked = new Set<DetailedPeerCertificate>();
  for (let one = leaf; one?.raw && !linked.has(one); one = one.issuerCertificate) linked.add(one);
  return [...linked].map(({ raw }) => new X509Certificate(raw));
}

/** Despite its name, `issuerCertificate` is the next one that was sent. OpenSSL allows 100 KiB. */
function sentBy(socket: TLSSocket): readonly X509Certificate[] {
  const sent: X509Certificate[] = [];
  for (let one = socket.getPeerX509Certificate(); one; one = one.issuerCertificate) sent.push(one);
  return sent;
}

/** Node.js links issuers up to a root, which it may never reach if CAs sign each other. */
function hasCycle(cas: readonly X509Certificate[]): boolean {
  const issued = cas.filter(
    (one) => !one.checkIssued(one) && cas.some((issuer) => one.checkIssued(issuer)),
  );
  return issued.length === cas.length ? cas.length > 0 : hasCycle(issued);
}
