/**
 * Finds the chain from a certificate to a trusted CA. Node.js does not expose the verified chain,
 * only what the peer sent, which may lack some CAs of that chain and include others.
 */
import { X509Certificate } from 'node:crypto';

/** Starts with the leaf. Each certificate is signed by the next one. */
export type Chain = readonly X509Certificate[];

const certificatePattern =
  /-----BEGIN (TRUSTED |X509 |)CERTIFICATE-----[^-]*-----END \1CERTIFICATE-----/g;

/** Throws if a plain certificate is malformed. */
export function certificatesIn(pem: string): readonly X509Certificate[] {
  return (pem.match(certificatePattern) ?? []).flatMap((block) => certificateOf(block) ?? []);
}

/** OpenSSL tolerates a malformed block, and nodes have always started with one of a rare kind. */
function certificateOf(block: string): X509Certificate | undefined {
  try {
    return new X509Certificate(block);
  } catch (error) {
    if (block.startsWith('-----BEGIN CERTIFICATE')) throw error;
    return undefined;
  }
}

function replaceCertificates(
  pem: string,
  replace: (one: X509Certificate, block: string) => string,
): string {
  return pem.replace(certificatePattern, (block) => {
    const one = certificateOf(block);
    return one === undefined ? block : replace(one, block);
  });
}

/**
 * Returns the chains that OpenSSL may have built, or none if the leaf leads to no trusted CA.
 *
 * Like OpenSSL, this prefers a trusted issuer, otherwise takes the first that was sent, and never
 * returns from trusted certificates to sent ones. OpenSSL's choice among trusted certificates of
 * one CA is unspecified, so each gives a chain. The handshake checks constraints and key usages.
 */
export function chainsOf(
  [leaf, ...sent]: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
  nowMs: number,
): readonly Chain[] {
  const extend = (below: Chain, top: X509Certificate): readonly Chain[] => {
    const chain = [...below, top];
    const isTrusted = trusted.some(({ raw }) => raw.equals(top.raw));
    if (isTrusted && isRoot(top)) return [chain];
    const issuersIn = (all: readonly X509Certificate[]): readonly X509Certificate[] =>
      preferValid(
        all.filter((one) => !chain.includes(one) && top.checkIssued(one)),
        nowMs,
      );
    const hasSigned = ({ publicKey }: X509Certificate): boolean => top.verify(publicKey);
    const issuers = issuersIn(trusted).filter(hasSigned);
    if (issuers.length > 0) return issuers.flatMap((issuer) => extend(chain, issuer));
    if (trusted.includes(top)) return [chain];
    const [issuer] = issuersIn(sent);
    return issuer?.ca && hasSigned(issuer) ? extend(chain, issuer) : [];
  };
  return leaf === undefined ? [] : extend([], leaf);
}

function preferValid(all: readonly X509Certificate[], nowMs: number): readonly X509Certificate[] {
  const valid = all.filter((one) => isValidAt(one, nowMs));
  return valid.length > 0 ? valid : all;
}

export function isValidAt({ validFrom, validTo }: X509Certificate, nowMs: number): boolean {
  return Date.parse(validFrom) <= nowMs && nowMs < Date.parse(validTo);
}

function isRoot(certificate: X509Certificate): boolean {
  return certificate.issuer === certificate.subject && certificate.verify(certificate.publicKey);
}

/** OpenSSL's trust settings in DER: trusted for serverAuth and clientAuth. */
const TRUST_SETTINGS = '3016301406082b0601050507030106082b06010505070302';
const TRUSTED_BEGIN = '-----BEGIN TRUSTED CERTIFICATE-----';

/** OpenSSL does not check the validity period of an intermediate CA that is marked as an anchor. */
export function hasMarkedAnchor(pem: string): boolean {
  return pem.includes(TRUSTED_BEGIN);
}

interface TrustStore {
  /** The `ca` option for Node.js. */
  readonly pem: string;
  /** Intermediate CAs that verify nothing: they are not anchors, and their issuers are absent. */
  readonly rootless: readonly X509Certificate[];
}

/**
 * Makes the topmost CAs of a file without any root its trust anchors. They are marked as
 * `openssl x509 -addtrust` does it, because `tls.createServer` ignores `allowPartialTrustChain`.
 * Beside a root they are not, so that removing one of several roots distrusts all CAs below it.
 */
export function trustStoreOf(pem: string): TrustStore {
  const all = certificatesIn(pem);
  const hasRoot = all.some(({ issuer, subject }) => issuer === subject);
  const rootless: X509Certificate[] = [];
  const marked = replaceCertificates(pem, (one, block) => {
    const hasIssuer = all.some(({ subject }) => subject === one.issuer);
    if (hasIssuer || block.startsWith(TRUSTED_BEGIN)) return block;
    if (!hasRoot && one.ca) return asAnchor(one);
    rootless.push(one);
    return block;
  });
  return { pem: marked, rootless };
}

/**
 * Removes each revoked CA that the file also has in an unrevoked form, with the same name and key.
 * OpenSSL does not see the revocation lists, so it might otherwise build its chain through the
 * revoked certificate, and never check the constraints of the reissued one.
 */
export function withoutSupersededCas(
  pem: string,
  isRevoked: (chain: Chain) => boolean,
  nowMs: number,
): string {
  const all = certificatesIn(pem);
  const unrevoked = all.filter((one) => !chainsOf([one], all, nowMs).every(isRevoked));
  return replaceCertificates(pem, ({ subject, publicKey, raw }, block) => {
    const forms = unrevoked.filter(
      (one) => one.subject === subject && one.publicKey.equals(publicKey),
    );
    return forms.length === 0 || forms.some((one) => one.raw.equals(raw)) ? block : '';
  });
}

function asAnchor({ raw }: X509Certificate): string {
  const base64 = Buffer.concat([raw, Buffer.from(TRUST_SETTINGS, 'hex')]).toString('base64');
  return `${TRUSTED_BEGIN}\n${base64.replace(/.{1,64}/g, '$&\n')}-----END TRUSTED CERTIFICATE-----`;
}
