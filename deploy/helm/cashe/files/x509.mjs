// Creates P-256 certificates with the library that the image has for `cashe cert`. That command
// itself would not do: it writes keys to files, and rejects wildcard names.
import 'reflect-metadata';
import { createPrivateKey, KeyObject, subtle } from 'node:crypto';
import { isIPv4 } from 'node:net';
import * as x509 from '@peculiar/x509';

/** A certificate is valid from an hour ago, in case another machine's clock is behind. */
const BACKDATE_MS = 3_600_000;
const P256 = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
const PURPOSES = { 'server auth': serverAuth, 'client auth': clientAuth };
const { cRLSign, digitalSignature, keyCertSign } = x509.KeyUsageFlags;

/** Returns a new key and its certificate in PEM. Without an issuer, it is self-signed. */
async function create(commonName, extensions, notAfterMs, issuer) {
  const { privateKey, publicKey } = await subtle.generateKey(P256, true, ['sign', 'verify']);
  const key = KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' });
  const signer = createPrivateKey(issuer?.key ?? key).export({ type: 'pkcs8', format: 'der' });
  const ca = issuer && new x509.X509Certificate(issuer.cert);
  const caId = ca?.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const subject = [{ CN: [commonName] }];
  const certificate = await x509.X509CertificateGenerator.create({
    subject,
    issuer: ca?.subjectName ?? subject,
    notBefore: new Date(Date.now() - BACKDATE_MS),
    notAfter: new Date(notAfterMs),
    publicKey,
    signingAlgorithm: P256,
    signingKey: await subtle.importKey('pkcs8', signer, P256, false, ['sign']),
    extensions: [
      ...extensions,
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      ...(caId ? [new x509.AuthorityKeyIdentifierExtension(caId)] : []),
    ],
  });
  return { key, cert: `${certificate.toString('pem')}\n` };
}

export function createAuthority(commonName, notAfterMs) {
  const extensions = [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
  ];
  return create(commonName, extensions, notAfterMs);
}

/** The library misreads an IPv6 address that ends in dotted form. A URL has it in hexadecimal. */
const plainIp = (ip) => (isIPv4(ip) ? ip : new URL(`http://[${ip}]`).hostname.slice(1, -1));

/** `issuer` is the `cert` and `key` of a CA from `createAuthority`. */
export function createCertificate(request, notAfterMs, issuer) {
  const { commonName, uris, dnsNames = [], ipAddresses = [], usages } = request;
  const extensions = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(digitalSignature, true),
    new x509.ExtendedKeyUsageExtension(usages.flatMap((usage) => PURPOSES[usage] ?? [])),
    new x509.SubjectAlternativeNameExtension([
      ...uris.map((value) => ({ type: 'url', value })),
      ...dnsNames.map((value) => ({ type: 'dns', value })),
      ...ipAddresses.map((ip) => ({ type: 'ip', value: plainIp(ip) })),
    ]),
  ];
  return create(commonName, extensions, notAfterMs, issuer);
}
