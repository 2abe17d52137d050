/** The process's open files, which include its sockets, and the system's limit on them. */
import { readdirSync, readFileSync } from 'node:fs';

/** Returns undefined on systems without /proc. */
export function openFiles(): number | undefined {
  try {
    return readdirSync('/proc/self/fd').length;
  } catch {
    return undefined;
  }
}

/** The soft limit, which Node.js raises to the hard one. Undefined if there is none. */
export function openFilesMax(): number | undefined {
  try {
    const limits = readFileSync('/proc/self/limits', 'utf8');
    return Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1]) || undefined;
  } catch {
    return process.platform === 'win32' ? undefined : reportedLimit();
  }
}

interface Report {
  readonly userLimits?: { readonly open_files?: { readonly soft: number | string } };
}

/** A diagnostic report is slow, but the only source on macOS. */
function reportedLimit(): number | undefined {
  const report = process.report as typeof process.report & { excludeNetwork: boolean };
  const { excludeNetwork } = report;
  // Otherwise it looks up the name of every socket's address.
  report.excludeNetwork = true;
  const { userLimits } = report.getReport() as Report;
  report.excludeNetwork = excludeNetwork;
  return Number(userLimits?.open_files?.soft) || undefined;
}
