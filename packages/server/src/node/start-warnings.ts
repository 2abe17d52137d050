import type { Logger } from '@cashe/host';
import { insecureWarning } from '../config/listen.js';

/** Node.js major versions that Cashe runs on but that no longer get security fixes. */
const abandonedMajors: ReadonlySet<number> = new Set([20, 21, 23]);

/** Logs startup warnings about `--insecure` and end-of-life Node.js versions. */
export function warnAtStart(log: Logger, insecure: boolean, nodeVersion: string): void {
  const warning = insecureWarning(insecure);
  if (warning !== undefined) log.warn(warning);
  if (abandonedMajors.has(Number.parseInt(nodeVersion, 10))) {
    log.warn('this Node.js version no longer gets security fixes: upgrade to 24', {
      node: nodeVersion,
    });
  }
}
