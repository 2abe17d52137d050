// Creates P-256 certificates (RFC 5280). Node.js can parse certificates but not create them, and
// the image has no openssl command. `cashe cert` is no substitute while `image.tag` may name a
// release before 0.8.0.
import { createHash, createPublicKey, generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import { isIPv4 } from 'node:net';

/** A certificate is valid from an hour ago, in case another machine's clock is behind. */
const BACKDATE_MS = 3_600_000;

/** One DER element of less than 64 KiB. */
function element(tag, ...parts) {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const { length } = content;
  if (length > 0xffff) throw new Error('the certificate has too many names');
  const long = length > 0xff ? [0x82, length >> 8, length & 0xff] : [0x81, length];
  return Buffer.concat([Buffer.from([tag, ...(length < 0x80 ? [length] : long)]), content]);
}

const sequence = (...parts) => element(0x30, ...parts);
const octets = (bytes) => element(0x04, bytes);
const oid = (hex) => element(0x06, Buffer.from(hex, 'hex'));
const TRUE = element(0x01, [0xff]);
const VERSION_3 = element(0xa0, element(0x02, [2]));
const ECDSA_WITH_SHA256 = sequence(oid('2a8648ce3d040302'));
const OIDS = {
  commonName: oid('550403'),
  subjectKeyIdentifier: oid('551d0e'),
  keyUsage: oid('551d0f'),
  subjectAltName: oid('551d11'),
  basicConstraints: oid('551d13'),
  authorityKeyIdentifier: oid('551d23'),
  extendedKeyUsage: oid('551d25'),
};
const PURPOSES = { 'server auth': oid('2b06010505070301'), 'client auth': oid('2b06010505070302') };
/** Key usages as bit strings: the number of unused bits, then the bits. */
const DIGITAL_SIGNATURE = element(0x03, [7, 0x80]);
const CERTIFICATE_AND_CRL_SIGN = element(0x03, [1, 0x06]);

const extension = (name, value) => sequence(OIDS[name], octets(value));
const critical = (name, value) => sequence(OIDS[name], TRUE, octets(value));
const publicKeyInfo = (key) => createPublicKey(key).export({ type: 'spki', format: 'der' });
const keyId = (key) => createHash('sha256').update(publicKeyInfo(key)).digest().subarray(0, 20);

function distinguishedName(commonName) {
  return sequence(element(0x31, sequence(OIDS.commonName, element(0x0c, commonName))));
}

/** RFC 5280 requires a two-digit year before 2050 and a four-digit year from then on. */
function time(ms) {
  const digits = new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, '');
  return digits < '2050' ? element(0x17, digits.slice(2)) : element(0x18, digits);
}

function ipBytes(address) {
  if (isIPv4(address)) return address.split('.').map(Number);
  // The URL parser validates the address and rewrites an embedded IPv4 address in hex.
  const canonical = new URL(`http://[${address}]`).hostname.slice(1, -1);
  const [head, tail = []] = canonical.split('::').map((half) => half.split(':').filter(Boolean));
  const groups = [...head, ...Array(8 - head.length - tail.length).fill('0'), ...tail];
  return Buffer.from(groups.map((group) => group.padStart(4, '0')).join(''), 'hex');
}

/** Returns a new key and its certificate in PEM. Without an issuer, it is self-signed. */
function create(commonName, extensions, notAfterMs, issuer) {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' });
  const signer = issuer ?? { commonName, key };
  const identifiers = [
    extension('subjectKeyIdentifier', octets(keyId(key))),
    extension('authorityKeyIdentifier', sequence(element(0x80, keyId(signer.key)))),
  ];
  const body = sequence(
    VERSION_3,
    // The first byte keeps the random serial number positive and its encoding minimal.
    element(0x02, [0x01], randomBytes(16)),
    ECDSA_WITH_SHA256,
    distinguishedName(signer.commonName),
    sequence(time(Date.now() - BACKDATE_MS), time(notAfterMs)),
    distinguishedName(commonName),
    publicKeyInfo(key),
    element(0xa3, sequence(...extensions, ...identifiers)),
  );
  const signature = element(0x03, [0], sign('sha256', body, signer.key));
  const base64 = sequence(body, ECDSA_WITH_SHA256, signature).toString('base64');
  const lines = base64.match(/.{1,64}/g).join('\n');
  return { key, cert: `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n` };
}

export function createAuthority(commonName, notAfterMs) {
  const extensions = [
    critical('basicConstraints', sequence(TRUE)),
    critical('keyUsage', CERTIFICATE_AND_CRL_SIGN),
  ];
  return create(commonName, extensions, notAfterMs);
}

/** `issuer` is the `commonName` and `key` of a CA from `createAuthority`. */
export function createCertificate(request, notAfterMs, issuer) {
  const { commonName, uris, dnsNames = [], ipAddresses = [], usages } = request;
  const names = [
    ...uris.map((uri) => element(0x86, uri)),
    ...dnsNames.map((name) => element(0x82, name)),
    ...ipAddresses.map((address) => element(0x87, ipBytes(address))),
  ];
  const purposes = usages.filter((usage) => usage in PURPOSES).map((usage) => PURPOSES[usage]);
  const extensions = [
    critical('basicConstraints', sequence()),
    critical('keyUsage', DIGITAL_SIGNATURE),
    extension('extendedKeyUsage', sequence(...purposes)),
    extension('subjectAltName', sequence(...names)),
  ];
  return create(commonName, extensions, notAfterMs, issuer);
}
