/**
 * Checks what the TLS handshake does not, for the connections of one port or peer channel. It also
 * closes open connections when their certificate is revoked.
 */

import type { Socket } from 'node:net';
import { type SecureContextOptions, TLSSocket } from 'node:tls';
import { certificatesIn, hasMarkedAnchor, isValidAt } from './certificate-chain.js';
import { type IdentityRules, mismatchText, principalOf } from './identity-rules.js';
import { setPrincipal } from './peer-identity.js';
import { type RevocationList, revocationKeys } from './revocation-list.js';
import { PeerChains } from './sent-certificates.js';

/** The part of a TlsBundle that a port needs to accept connections. */
export interface PortCredentials {
  readonly options: SecureContextOptions & { readonly ca: string };
  readonly revocations: Pick<RevocationList, 'has' | 'keys'> | undefined;
  /** With rules, a certificate without a principal is rejected. Otherwise it is anonymous. */
  readonly identities: IdentityRules | undefined;
}

export interface PortMaterial {
  readonly current: PortCredentials;
  onChange(listener: (credentials: PortCredentials) => void): () => void;
}

export const revokedText = 'the certificate was revoked';

export class CertificateGuard {
  readonly #material: PortMaterial;
  readonly #unsubscribe: () => void;
  /** The certificate chain of each open connection; bounded by the port's connection limit. */
  readonly #open: Map<Socket, readonly string[]> = new Map();
  /** The parsed CA file, from its first use until the next reload. */
  #chains: PeerChains | undefined;

  /** `close` must close an open connection whose certificate has been revoked. */
  constructor(
    material: PortMaterial,
    close: (socket: Socket) => void = (socket) => socket.destroy(),
  ) {
    this.#material = material;
    this.#unsubscribe = material.onChange(({ revocations }) => {
      this.#chains = undefined;
      for (const [socket, chain] of [...this.#open]) {
        if (!isRevoked(revocations, chain)) continue;
        this.#open.delete(socket);
        close(socket);
      }
    });
  }

  /**
   * Gives a new connection its principal, or returns why the caller must close it. `example` is the
   * principal for the rule that a rejection suggests.
   */
  admit(socket: Socket, example = 'client/NAME'): string | undefined {
    if (!(socket instanceof TLSSocket) || !socket.authorized) return undefined;
    // This comes first, because Node.js 20 discards the sent certificates when their chain is read.
    const certificate = socket.getPeerCertificate() ?? {};
    const error = this.#chainError(socket);
    if (error !== undefined) return error;
    const { identities } = this.#material.current;
    const principal = principalOf(certificate, identities);
    if (principal === undefined && identities !== undefined) {
      return mismatchText(certificate, identities, example);
    }
    setPrincipal(socket, principal);
    return undefined;
  }

  #chainError(socket: TLSSocket): string | undefined {
    const { revocations, options } = this.#material.current;
    // If no revocation list is configured, a reload cannot add one, so there is nothing to track.
    if (revocations === undefined && !hasMarkedAnchor(options.ca)) return undefined;
    this.#chains ??= new PeerChains(certificatesIn(options.ca));
    const nowMs = Date.now();
    const chains = this.#chains.of(socket, nowMs);
    // There is no chain at all if a reload removed the CA during the handshake.
    if (!chains.some((chain) => chain.every((one) => isValidAt(one, nowMs)))) {
      return 'the CA of the certificate has expired, is not valid yet or is no longer trusted';
    }
    const chain = chains.flatMap(revocationKeys);
    if (isRevoked(revocations, chain)) return revokedText;
    this.#open.set(socket, chain);
    socket.once('close', () => this.#open.delete(socket));
    return undefined;
  }

  close(): void {
    this.#unsubscribe();
    this.#open.clear();
  }
}

function isRevoked(revocations: PortCredentials['revocations'], chain: readonly string[]): boolean {
  return revocations !== undefined && chain.some((certificate) => revocations.has(certificate));
}
