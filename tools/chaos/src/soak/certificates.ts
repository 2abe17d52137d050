import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

const repository = new URL('../../../../', import.meta.url);

/** Issues or renews the certificates in `<dir>/certs` with a copy of `gen.sh`. The CA stays. */
export async function issueCertificates(dir: string, nodeIds: readonly string[]): Promise<void> {
  for (const file of ['gen.sh', 'certs/server-ext.cnf', 'certs/client-ext.cnf']) {
    cpSync(new URL(file, repository), join(dir, file));
  }
  const env = { ...process.env, CASHE_NODES: nodeIds.join(' ') };
  await promisify(execFile)(join(dir, 'gen.sh'), ['certs', '--renew'], { env });
}
