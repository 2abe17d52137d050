/** TLS options for a directory that `CASHE_NODES="n0 n1 n2" ./gen.sh certs` has written. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';

export function tlsFilesOf(dir: string, name: string): Record<'ca' | 'cert' | 'key', string> {
  const stem = resolve(dir, name);
  return { ca: resolve(dir, 'ca.crt'), cert: `${stem}.crt`, key: `${stem}.key` };
}

export function clientCredentialsOf(dir: string | undefined): ChannelCredentials {
  if (dir === undefined) return credentials.createInsecure();
  const { ca, key, cert } = tlsFilesOf(dir, 'client');
  return credentials.createSsl(readFileSync(ca), readFileSync(key), readFileSync(cert));
}
