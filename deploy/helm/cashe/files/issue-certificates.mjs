// The job that runs before each install and upgrade. It creates the CA once, and issues each
// certificate that is missing, has other names than requested or is in the last third of its life.
//   node issue-certificates.mjs PLAN-FILE
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { callApi, namespace } from './kubernetes-api.mjs';
import { createAuthority, createCertificate } from './x509.mjs';

const DAY_MS = 86_400_000;
const CA_VALIDITY_DAYS = 7_300;
/** The annotation that records what a certificate was issued for. */
const REQUEST_HASH = 'cashe/request-hash';

const plan = JSON.parse(readFileSync(process.argv[2], 'utf8'));
const secretsPath = `/api/v1/namespaces/${namespace()}/secrets`;
const readSecret = (name) => callApi('GET', `${secretsPath}/${name}`);
const fileOf = (secret, name) => Buffer.from(secret.data?.[name] ?? '', 'base64').toString();

/** Creates the Secret, or updates `existing` unless it has changed since it was read. */
function writeSecret(name, existing, { cert, key, ca }, annotations) {
  const metadata = { name, labels: plan.labels, ...existing?.metadata };
  const secret = {
    type: 'kubernetes.io/tls',
    ...existing,
    metadata: { ...metadata, annotations: { ...metadata.annotations, ...annotations } },
    stringData: { 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca },
  };
  if (existing === undefined) return callApi('POST', secretsPath, secret);
  return callApi('PUT', `${secretsPath}/${name}`, secret);
}

async function createCaSecret(name, issued) {
  const orphans = issued.flatMap((secret) => secret?.metadata.name ?? []);
  if (orphans.length > 0) {
    // A new CA would lock out every client that still has a certificate from the old one.
    const remedy = `restore it, or delete ${orphans.join(', ')} to start with a new CA`;
    throw new Error(`the Secret ${name} is missing: ${remedy}`);
  }
  const authority = await createAuthority(name, Date.now() + CA_VALIDITY_DAYS * DAY_MS);
  console.log(`${name}: creating the CA`);
  return writeSecret(name, undefined, { ...authority, ca: authority.cert });
}

function isSignedBy(certificate, ca) {
  return certificate.checkIssued(ca) && certificate.verify(ca.publicKey);
}

/** Returns why a Secret needs a new certificate, or undefined if it does not. */
function reasonToIssue(secret, requestHash, ca) {
  if (secret === undefined) return 'it is missing';
  if (secret.metadata.annotations?.[REQUEST_HASH] !== requestHash) return 'its values changed';
  const certificate = new X509Certificate(fileOf(secret, 'tls.crt'));
  if (!isSignedBy(certificate, ca)) return 'another CA signed it';
  const [fromMs, toMs] = [certificate.validFrom, certificate.validTo].map(Date.parse);
  return toMs - Date.now() < (toMs - fromMs) / 3 ? 'it expires soon' : undefined;
}

async function issueAll({ caSecretName, certificates, validityDays }) {
  const issued = await Promise.all(certificates.map(({ secretName }) => readSecret(secretName)));
  const caSecret = (await readSecret(caSecretName)) ?? (await createCaSecret(caSecretName, issued));
  const caPem = fileOf(caSecret, 'tls.crt');
  const ca = new X509Certificate(caPem);
  const issuer = { cert: caPem, key: fileOf(caSecret, 'tls.key') };
  const notAfterMs = Math.min(Date.now() + validityDays * DAY_MS, Date.parse(ca.validTo));
  if (notAfterMs < Date.now()) throw new Error(`the CA in ${caSecretName} has expired`);
  for (const [index, request] of certificates.entries()) {
    const hash = createHash('sha256').update(JSON.stringify([request, validityDays]));
    const requestHash = hash.digest('hex');
    const reason = reasonToIssue(issued[index], requestHash, ca);
    if (reason === undefined) continue;
    const isP256 = ca.publicKey.asymmetricKeyDetails.namedCurve === 'prime256v1';
    const isOwn = isP256 && ca.subject === `CN=${caSecretName}` && isSignedBy(ca, ca);
    if (!isOwn || !ca.checkPrivateKey(createPrivateKey(issuer.key))) {
      const remedy = 'for your own CA, set tls.source to existingSecret or certManager';
      throw new Error(`the chart did not create the CA in ${caSecretName}: ${remedy}`);
    }
    const files = { ...(await createCertificate(request, notAfterMs, issuer)), ca: caPem };
    await writeSecret(request.secretName, issued[index], files, { [REQUEST_HASH]: requestHash });
    console.log(`${request.secretName}: issued, because ${reason}`);
  }
}

try {
  await issueAll(plan);
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
