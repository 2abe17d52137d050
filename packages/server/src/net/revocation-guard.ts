/**
 * Enforces certificate revocation on one port: rejects new connections with a revoked certificate,
 * and closes open ones when their certificate is revoked.
 */

import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { type SecureContextOptions, TLSSocket } from 'node:tls';
import { type RevocationList, revocationKey } from './revocation-list.js';

/** The part of a TlsBundle that a port needs to accept connections. */
export interface PortCredentials {
  readonly options: SecureContextOptions;
  readonly revocations: Pick<RevocationList, 'has' | 'keys'> | undefined;
}

export interface PortMaterial {
  readonly current: PortCredentials;
  onChange(listener: (credentials: PortCredentials) => void): () => void;
}

/** Only this many certificates of a chain are checked, starting at the leaf. */
const CHAIN_MAX = 8;

export const revokedText = 'the certificate was revoked';

export class RevocationGuard {
  readonly #material: PortMaterial;
  readonly #unsubscribe: () => void;
  /** The certificate chain of each open connection; bounded by the port's connection limit. */
  readonly #open: Map<Socket, readonly string[]> = new Map();

  /** `close` must close an open connection whose certificate has been revoked. */
  constructor(
    material: PortMaterial,
    close: (socket: Socket) => void = (socket) => socket.destroy(),
  ) {
    this.#material = material;
    this.#unsubscribe = material.onChange(({ revocations }) => {
      for (const [socket, chain] of [...this.#open]) {
        if (!isRevoked(revocations, chain)) continue;
        this.#open.delete(socket);
        close(socket);
      }
    });
  }

  /** Returns false if the peer's certificate is revoked; the caller must close the connection. */
  take(socket: Socket): boolean {
    const { revocations } = this.#material.current;
    // If no revocation list is configured, a reload cannot add one, so there is nothing to track.
    if (revocations === undefined || !(socket instanceof TLSSocket)) return true;
    const chain = chainOf(socket.getPeerX509Certificate());
    if (isRevoked(revocations, chain)) return false;
    if (chain.length === 0) return true;
    this.#open.set(socket, chain);
    socket.once('close', () => this.#open.delete(socket));
    return true;
  }

  close(): void {
    this.#unsubscribe();
    this.#open.clear();
  }
}

function isRevoked(revocations: PortCredentials['revocations'], chain: readonly string[]): boolean {
  return revocations !== undefined && chain.some((certificate) => revocations.has(certificate));
}

function chainOf(leaf: X509Certificate | undefined): readonly string[] {
  const chain: string[] = [];
  for (let one = leaf; one !== undefined && chain.length < CHAIN_MAX; one = one.issuerCertificate) {
    chain.push(revocationKey(one));
  }
  return chain;
}
