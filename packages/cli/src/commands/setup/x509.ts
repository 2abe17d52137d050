/** Creates P-256 keys and their certificates. No other file imports the certificate library. */
import 'reflect-metadata';
import { KeyObject, randomBytes, subtle, type X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import { fail } from './setup-files.js';

export const DAY_MS = 86_400_000;
const CA_DAYS = 3_650;
/** A certificate is valid from an hour ago, in case another machine's clock is behind. */
const BACKDATE_MS = 3_600_000;
const NAME_CONSTRAINTS_OID = '2.5.29.30';

interface Algorithm {
  readonly name: string;
  readonly namedCurve?: string;
  readonly hash?: string;
}

const P256 = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/** By the curve or the type of a CA's key. */
const algorithms: ReadonlyMap<string, Algorithm> = new Map<string, Algorithm>([
  ['prime256v1', P256],
  ['secp384r1', { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' }],
  ['secp521r1', { name: 'ECDSA', namedCurve: 'P-521', hash: 'SHA-512' }],
  ['rsa', { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }],
  ['ed25519', { name: 'Ed25519' }],
]);

interface PemPair {
  readonly cert: string;
  readonly key: string;
}

export interface Signer {
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
}

export interface Subject {
  /** Such as `node/cashe0`. */
  readonly principal: string;
  readonly hosts: readonly string[];
}

/** Each CA has a name of its own, so that the two of a rotation can be told apart. */
export function newAuthority(): Promise<PemPair> {
  const { cRLSign, keyCertSign } = x509.KeyUsageFlags;
  return create(`Cashe CA ${randomBytes(4).toString('hex')}`, Date.now() + CA_DAYS * DAY_MS, [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
  ]);
}

/** A renewal keeps the subject and the URIs of `before`, which `tls.identities` may depend on. */
export function newCertificate(
  { hosts, principal }: Subject,
  days: number,
  signer: Signer,
  before?: X509Certificate,
): Promise<PemPair> {
  const { validTo } = signer.certificate;
  const notAfterMs = Math.min(Date.now() + days * DAY_MS, Date.parse(validTo));
  if (notAfterMs < Date.now()) fail(`the CA expired on ${validTo}; see cashe cert rotate-ca`);
  const [kind, name = ''] = principal.split('/');
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const former = before && new x509.X509Certificate(before.toString());
  const formerNames = former?.getExtension(x509.SubjectAlternativeNameExtension)?.names.toJSON();
  const uris: readonly x509.JsonGeneralName[] = former
    ? (formerNames ?? []).filter(({ type }) => type === 'url')
    : [{ type: 'url', value: `spiffe://cashe/${principal}` }];
  const names = [...uris, ...hosts.map(alternativeName)];
  // The names are critical if the subject is empty (RFC 5280, 4.2.1.6).
  const isCritical = former?.subject === '';
  const extensions = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension(kind === 'node' ? [serverAuth, clientAuth] : [clientAuth]),
    ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names, isCritical)] : []),
  ];
  return create(former?.subjectName ?? name, notAfterMs, extensions, signer);
}

/** Whether the CA may sign only certain names. */
export function hasNameConstraints(ca: X509Certificate): boolean {
  return new x509.X509Certificate(ca.toString()).getExtension(NAME_CONSTRAINTS_OID) !== null;
}

/** The library misreads an IPv6 address that ends in dotted form. A URL has it in hexadecimal. */
function alternativeName(host: string): x509.JsonGeneralName {
  const value = isIP(host) === 6 ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host;
  return { type: isIP(host) ? 'ip' : 'dns', value };
}

/** Without a signer, the certificate is self-signed. */
async function create(
  name: string | x509.Name,
  notAfterMs: number,
  extensions: readonly x509.Extension[],
  signer?: Signer,
): Promise<PemPair> {
  const { privateKey, publicKey } = await subtle.generateKey(P256, true, ['sign', 'verify']);
  const key = KeyObject.from(privateKey);
  const issuer = signer && new x509.X509Certificate(signer.certificate.toString());
  const issuerId = issuer?.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const subject = typeof name === 'string' ? [{ CN: [name] }] : name;
  const certificate = await x509.X509CertificateGenerator.create({
    subject,
    issuer: issuer?.subjectName ?? subject,
    notBefore: new Date(Date.now() - BACKDATE_MS),
    notAfter: new Date(notAfterMs),
    publicKey,
    ...(await signingWith(signer?.key ?? key)),
    extensions: [
      ...extensions,
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      ...(issuerId ? [new x509.AuthorityKeyIdentifierExtension(issuerId)] : []),
    ],
  });
  const cert = `${certificate.toString('pem')}\n`;
  return { cert, key: key.export({ type: 'pkcs8', format: 'pem' }).toString() };
}

async function signingWith(key: KeyObject) {
  const type = key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? '';
  const signingAlgorithm =
    algorithms.get(type) ??
    fail(`the CA's key is ${type}; cashe cert signs with ${[...algorithms.keys()].join(', ')}`);
  const der = key.export({ type: 'pkcs8', format: 'der' });
  const signingKey = await subtle.importKey('pkcs8', der, signingAlgorithm, false, ['sign']);
  return { signingAlgorithm, signingKey };
}
