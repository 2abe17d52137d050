/** Finds and writes the certificates of nodes, clients and admins in a cluster's directory. */
import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { basename, join } from 'node:path';
import { quoted } from '@cashe/codec';
import { createFile, replaceFile } from '@cashe/server/files';
import { principalOf } from '@cashe/server/operator';
import { CommandError } from '../../program/exit-codes.js';
import { Authority, isSignedBy, readCertificates } from './authority.js';
import { fail, namesIn, PUBLIC_MODE } from './setup-files.js';
import { DAY_MS, newCertificate, type Signer, type Subject } from './x509.js';

export interface Wanted extends Subject {
  /** The key has the same name, with `.key` in place of `.crt`. */
  readonly file: string;
}

interface Issued extends Wanted {
  readonly certificate: X509Certificate;
}

export function checkedHost(host: string): string {
  const isName = /^(?=.{1,253}$)(\w[\w-]{0,62}\.)*(?!\d+$)\w[\w-]{0,62}$/.test(host);
  if (isName || (isIP(host) !== 0 && !host.includes('%'))) return host;
  return fail(`${quoted(host)} is not a host name or IP address; give it without a user or port`);
}

/** Validates the names of a new certificate, and chooses its file. */
export function wantedIn(directory: string, principal: string, hosts: readonly string[]): Wanted {
  const [kind = '', name = ''] = principal.split('/');
  const subjectaltname = `URI:spiffe://cashe/${principal}`;
  if (principalOf({ subjectaltname }) !== principal || /^[.-]/.test(name)) {
    const rule = 'a name has 1 to 64 of A-Z a-z 0-9 . _ - and does not start with . or -';
    fail(`${quoted(principal)} is not node/ID, client/NAME or admin/NAME; ${rule}`);
  }
  if (kind === 'node') {
    const file = join(directory, 'hosts', name, 'node.crt');
    return { principal, hosts: (hosts.length > 0 ? hosts : [name]).map(checkedHost), file };
  }
  if (hosts.length > 0) fail("only a node's certificate has host names");
  return { principal, hosts, file: join(directory, kind, `${name}.crt`) };
}

/** Also finds certificates beside the CA, where gen.sh writes them. */
export function issuedIn(directory: string): Issued[] {
  const hosts = namesIn(join(directory, 'hosts')).map((id) => join('hosts', id));
  const places = ['.', ...hosts, 'admin', 'client'].flatMap((folder) =>
    namesIn(join(directory, folder)).map((name) => ({ folder, name })),
  );
  return places.flatMap(({ folder, name }) => {
    const file = join(directory, folder, name);
    const [certificate] = name.endsWith('.crt') ? readCertificates(file) : [];
    const principal = builtInPrincipalOf(certificate) ?? principalAt(folder, name);
    if (certificate === undefined || principal === undefined) return [];
    return { principal, hosts: hostsOf(certificate), file, certificate };
  });
}

/**
 * Whether a certificate may be replaced although the operator has not named it. Without the
 * built-in URI, it must come from one of `cas`: another issuer's files are not Cashe's to replace.
 */
export function isManaged({ certificate, file }: Issued, cas: readonly X509Certificate[]): boolean {
  if (builtInPrincipalOf(certificate) !== undefined) return true;
  const isCopyOfCa = cas.some(({ raw }) => raw.equals(certificate.raw));
  return !isCopyOfCa && readCertificates(file).some((one) => cas.some((ca) => isSignedBy(one, ca)));
}

/** Whether `cashe cert renew --all` would succeed, and replace the certificates of all nodes. */
export function canRenewNodes(directory: string): boolean {
  try {
    const ca = new Authority(directory).signer().certificate;
    return issuedIn(directory).every(
      (one) => !one.principal.startsWith('node/') || isManaged(one, [ca]),
    );
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

function builtInPrincipalOf(certificate: X509Certificate | undefined): string | undefined {
  return principalOf({ subjectaltname: certificate?.subjectAltName });
}

/** A certificate for `tls.identities` has no built-in URI, so its place shows whose it is. */
function principalAt(folder: string, name: string): string | undefined {
  if (folder.startsWith('hosts'))
    return name === 'node.crt' ? `node/${basename(folder)}` : undefined;
  return folder === '.' || name === 'ca.crt' ? undefined : `${folder}/${basename(name, '.crt')}`;
}

/**
 * The names that all nodes' certificates have, or undefined if none is issued yet. A gRPC client
 * checks one name for all its addresses, so it needs such a name to fail over.
 */
export function sharedNames(nodes: readonly Wanted[]): string[] | undefined {
  const [first, ...others] = nodes.flatMap(({ file }) => {
    try {
      return [hostsOf(readCertificates(file)[0]!)];
    } catch {
      // The file is missing, or a placeholder that the operator replaces on the host.
      return [];
    }
  });
  return first?.filter((name) => others.every((names) => names.includes(name)));
}

function hostsOf({ subjectAltName }: X509Certificate): string[] {
  const names = subjectAltName?.split(', ') ?? [];
  return names.flatMap((name) => /^(?:DNS|IP Address):(.*)/.exec(name)?.[1] ?? []);
}

/** Returns a line for the user if the CA's end shortens new certificates, and otherwise ''. */
export function lifetimeWarning(days: number, { certificate }: Signer): string {
  if (Date.parse(certificate.validTo) >= Date.now() + days * DAY_MS) return '';
  const end = certificate.validTo;
  return `Warning: new certificates expire with their CA, on ${end}; see cashe cert rotate-ca\n`;
}

/** Returns a line for the user. A replaced certificate is kept, since revoking it needs it. */
export async function writeCertificate(
  wanted: Wanted & Partial<Issued>,
  days: number,
  signer: Signer,
): Promise<string> {
  const { certificate: before, file, principal } = wanted;
  const { cert, key } = await newCertificate(wanted, days, signer, before);
  const keyFile = file.replace(/crt$/, 'key');
  if (before) replaceFile(`${file}.${before.serialNumber}.pem`, `${before}`, PUBLIC_MODE);
  const write = before ? replaceFile : createFile;
  write(keyFile, key);
  write(file, cert, PUBLIC_MODE);
  return `${before ? 'renewed' : 'issued'} ${principal}: ${file}, ${keyFile}\n`;
}
