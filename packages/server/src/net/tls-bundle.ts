/** Parses a node's PEM certificate, key and CA, and validates them as its peers will. */

import { constants, createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { mayActAsNode } from '@cashe/codec';
import { errorText } from '../system/errors.js';
import {
  type Chain,
  certificatesIn,
  chainsOf,
  trustStoreOf,
  withoutSupersededCas,
} from './certificate-chain.js';
import { chainEndMs, type Validity, validityOf } from './certificate-expiry.js';
import type { PortCredentials } from './certificate-guard.js';
import { exactRuleOf, type IdentityRules, mismatchText, principalOf } from './identity-rules.js';
import {
  type RevocationList,
  RevocationListError,
  readRevocationLists,
  revocationKeys,
} from './revocation-list.js';

export interface TlsFiles {
  /** The node's certificate, followed by any intermediate certificates. */
  readonly certFile: string;
  readonly keyFile: string;
  /** One CA certificate, or several during a CA rotation. */
  readonly caFile: string;
  /** The CA's revocation lists, if any. */
  readonly crlFile?: string | undefined;
  readonly identities?: IdentityRules | undefined;
}

interface TlsTexts {
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly ca: Buffer;
  readonly crl?: Buffer | undefined;
}

interface ChainMember extends Validity {
  readonly file: string;
  readonly subject: string;
}

/**
 * A validated certificate, key and CA: they match each other, and the certificate names this node.
 */
export interface TlsBundle extends TlsTexts {
  /** For `tls.createServer`, `https.createServer` and `setSecureContext`. */
  readonly options: PortCredentials['options'];
  /** For outgoing connections. */
  readonly context: SecureContext;
  /** Expiry of the certificate, in Unix ms. */
  readonly notAfterMs: number;
  /** The node's certificate, and then each CA up to the trust anchor. */
  readonly chain: readonly ChainMember[];
  readonly serialNumber: string;
  /** Subjects of the intermediate CAs in the CA file that lead to no trust anchor. */
  readonly rootlessCas: readonly string[];
  /** Whether the CA file has a root CA that has not expired. */
  readonly hasValidRoot: boolean;
  /** undefined if no revocation list file is configured. */
  readonly revocations: RevocationList | undefined;
  /** Whether the lists revoke the node's own certificate, or a CA of its chain. */
  readonly isRevoked: boolean;
  readonly identities: IdentityRules | undefined;
  /** The rule with which another node would accept this node's certificate. */
  readonly ownRule: string | undefined;
}

/** The TLS files are unusable. The message names the file and the cause. */
export class TlsMaterialError extends Error {
  override readonly name = 'TlsMaterialError';
}

/** Maximum certificates in one file; more is assumed to be a mistake. */
const CERTIFICATES_MAX = 64;
/** The extended key usages that a node needs, since it is both server and client to its peers. */
const usages = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' };

/**
 * Parses the PEM files and checks the key, issuer, validity period, key usages and node id. Throws
 * a TlsMaterialError if any of them is wrong.
 */
export function checkedBundle(
  texts: TlsTexts,
  files: TlsFiles,
  nodeId: string,
  nowMs: number,
): TlsBundle {
  const sent = certificatesOf(texts.cert, files.certFile);
  const authorities = certificatesOf(texts.ca, files.caFile);
  const leaf = sent[0]!; // certificatesOf returns at least one.
  const key = keyOf(texts.key, files.keyFile);
  if (!leaf.checkPrivateKey(key)) {
    throw new TlsMaterialError(`${files.keyFile} is not the key of ${files.certFile}`);
  }
  const memberOf = (one: X509Certificate, depth: number, all: Chain): ChainMember => ({
    ...validityOf(all, depth),
    file: sent.includes(one) ? files.certFile : files.caFile,
    subject: one.subject,
  });
  const unsigned = `${files.certFile} was not signed by a CA in ${files.caFile}`;
  // This comes before the lists, which would otherwise be blamed for a wrong CA file.
  if (chainsOf(sent, authorities, nowMs).length === 0) throw new TlsMaterialError(unsigned);
  const revocations = revocationsOf(texts.crl, files, [...authorities, ...sent.slice(1)]);
  const isRevoked = (one: Chain): boolean => revocationKeys(one).some((id) => revocations?.has(id));
  const store = trustStoreOf(texts.ca.toString());
  const ca = revocations ? withoutSupersededCas(store.pem, isRevoked, nowMs) : store.pem;
  const chains = chainsOf(sent, certificatesIn(ca), nowMs);
  // If the CA file has a CA's old and renewed certificates, the renewed one takes over.
  const [chain] = chains
    .map((one) => one.map(memberOf))
    .sort((one, other) => chainEndMs(other.slice(1)) - chainEndMs(one.slice(1)));
  if (chain === undefined) throw new TlsMaterialError(unsigned);
  checkValidity(leaf, files.certFile, nowMs);
  checkUsage(leaf, files.certFile);
  checkIdentity(leaf, files, nodeId);
  const options = contextOptions(texts, ca);
  return {
    ...texts,
    options,
    identities: files.identities,
    ownRule: exactRuleOf(leaf.toLegacyObject(), files.identities),
    context: contextOf(options, files),
    notAfterMs: Date.parse(leaf.validTo),
    chain,
    serialNumber: leaf.serialNumber,
    rootlessCas: store.rootless.map(({ subject }) => subject),
    hasValidRoot: authorities.some(
      ({ issuer, subject, validTo }) => issuer === subject && nowMs <= Date.parse(validTo),
    ),
    revocations,
    isRevoked: chains.some(isRevoked),
  };
}

function revocationsOf(
  pem: Buffer | undefined,
  { crlFile }: TlsFiles,
  authorities: readonly X509Certificate[],
): RevocationList | undefined {
  if (pem === undefined) return undefined;
  try {
    return readRevocationLists(pem, authorities);
  } catch (error) {
    if (!(error instanceof RevocationListError)) throw error;
    throw new TlsMaterialError(`${crlFile} ${error.message}`);
  }
}

/** Disables session tickets, because a resumed session would skip certificate verification. */
function contextOptions({ cert, key }: TlsTexts, ca: string): TlsBundle['options'] {
  return { cert, key, ca, minVersion: 'TLSv1.2', secureOptions: constants.SSL_OP_NO_TICKET };
}

function contextOf(options: SecureContextOptions, files: TlsFiles): SecureContext {
  try {
    return createSecureContext(options);
  } catch (error) {
    throw new TlsMaterialError(`${files.certFile} cannot be used for TLS: ${errorText(error)}`);
  }
}

function certificatesOf(pem: Buffer, file: string): readonly X509Certificate[] {
  let all: readonly X509Certificate[];
  try {
    all = certificatesIn(pem.toString());
  } catch (error) {
    throw new TlsMaterialError(`${file} cannot be read: ${errorText(error)}`);
  }
  if (all.length === 0) throw new TlsMaterialError(`${file} holds no certificate in PEM form`);
  if (all.length > CERTIFICATES_MAX) {
    throw new TlsMaterialError(`${file} holds more than ${CERTIFICATES_MAX} certificates`);
  }
  return all;
}

function keyOf(pem: Buffer, file: string): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch (error) {
    const reason = `no private key in PEM form without a passphrase (${errorText(error)})`;
    throw new TlsMaterialError(`${file} holds ${reason}`);
  }
}

function checkValidity(leaf: X509Certificate, file: string, nowMs: number): void {
  if (nowMs > Date.parse(leaf.validTo)) {
    throw new TlsMaterialError(`${file} has expired: it was valid until ${leaf.validTo}`);
  }
  if (nowMs < Date.parse(leaf.validFrom)) {
    throw new TlsMaterialError(`${file} is not valid before ${leaf.validFrom}`);
  }
}

function checkUsage(leaf: X509Certificate, file: string): void {
  for (const [name, id] of Object.entries(usages)) {
    // A certificate without extended key usages is valid for any purpose (RFC 5280, 4.2.1.12).
    if (leaf.keyUsage?.includes(id) === false) {
      throw new TlsMaterialError(`${file} lacks the ${name} key usage, which a node needs`);
    }
  }
}

function checkIdentity(
  leaf: X509Certificate,
  { certFile, identities }: TlsFiles,
  nodeId: string,
): void {
  const certificate = leaf.toLegacyObject();
  if (mayActAsNode(principalOf(certificate, identities), nodeId)) return;
  const error =
    identities === undefined
      ? `must have the name URI:spiffe://cashe/node/${nodeId}`
      : 'does not identify this node';
  throw new TlsMaterialError(
    `${certFile} ${error}: ${mismatchText(certificate, identities, `node/${nodeId}`)}`,
  );
}
