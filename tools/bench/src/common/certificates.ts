/** Development certificates, and the TLS options for a directory that has them. */
import { execFile } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';

const repository = new URL('../../../../', import.meta.url);

/** Issues or renews the certificates in `<dir>/certs` with a copy of `gen.sh`. The CA stays. */
export async function issueCertificates(dir: string, nodeIds: readonly string[]): Promise<void> {
  for (const file of ['gen.sh', 'certs/server-ext.cnf', 'certs/client-ext.cnf']) {
    cpSync(new URL(file, repository), join(dir, file));
  }
  const env = { ...process.env, CASHE_NODES: nodeIds.join(' ') };
  await promisify(execFile)(join(dir, 'gen.sh'), ['certs', '--renew'], { env });
}

export function tlsFilesOf(dir: string, name: string): Record<'ca' | 'cert' | 'key', string> {
  const stem = resolve(dir, name);
  return { ca: resolve(dir, 'ca.crt'), cert: `${stem}.crt`, key: `${stem}.key` };
}

export function clientCredentialsOf(dir: string | undefined, name = 'client'): ChannelCredentials {
  if (dir === undefined) return credentials.createInsecure();
  const { ca, key, cert } = tlsFilesOf(dir, name);
  return credentials.createSsl(readFileSync(ca), readFileSync(key), readFileSync(cert));
}
