import type { Logger } from '@cashe/host';
import { insecureWarning } from '../config/listen.js';
import type { FileBudget } from './file-budget.js';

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

/** Large collections take up to this part of their counted size on the JavaScript heap. */
const HEAP_PER_COUNTED = 1 / 4;

/** Warns where the node could not raise its own heap limit, such as in an embedding program. */
export function warnOfSmallHeap(log: Logger, bytesMax: number, heapBytesMax: number): void {
  if (bytesMax * HEAP_PER_COUNTED <= heapBytesMax) return;
  log.warn('the heap limit is too low for a cache full of large collections', {
    heapBytesMax,
    remedy: `set NODE_OPTIONS=--max-old-space-size=${Math.ceil(bytesMax / 2 / 2 ** 20)}`,
  });
}

/** Warns if `node.memory_bytes` is above what the cgroups or the machine allow. */
export function warnOfMissingMemory(
  log: Logger,
  memoryBytes: number | undefined,
  availableBytes: number,
): void {
  if (memoryBytes === undefined || memoryBytes <= availableBytes) return;
  log.warn('node.memory_bytes is more than the process can get', { memoryBytes, availableBytes });
}

/** Enough for the default limits of all client ports. */
const SUGGESTED_FILES = 65_536;

export function warnOfFewFiles(log: Logger, files: FileBudget, connectionsMax: number): void {
  if (files.clients >= connectionsMax) return;
  const suggested = Math.max(SUGGESTED_FILES, 2 * (connectionsMax + files.reserve));
  log.warn('the limit on open files allows fewer connections than limits.connections_max', {
    connectionsMax: files.clients,
    remedy: `ulimit -n ${suggested}, or LimitNOFILE=${suggested} under systemd`,
  });
}

/** Each page of V8's heap is a memory mapping of its own. */
const HEAP_PAGE_BYTES = 256 * 1024;
/** The mappings of libraries, threads and large buffers. */
const OTHER_MAPPINGS = 4096;
/** The default of several recent distributions. */
const SUGGESTED_MAPPINGS = 1_048_576;

/** V8 ends the process as out of memory when Linux refuses a mapping, however much RAM is free. */
export function warnOfFewMappings(
  log: Logger,
  heapBytesMax: number,
  mappingsMax: number | undefined,
): void {
  const needed = Math.ceil(heapBytesMax / HEAP_PAGE_BYTES) + OTHER_MAPPINGS;
  if (mappingsMax === undefined || needed <= mappingsMax) return;
  log.warn('vm.max_map_count is too low for the heap that this node may need', {
    mappingsMax,
    heapBytesMax,
    remedy: `on the host: sysctl -w vm.max_map_count=${Math.max(SUGGESTED_MAPPINGS, 2 * needed)}`,
  });
}
