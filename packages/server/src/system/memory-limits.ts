/** Reads Linux's limits on this process's memory that Node.js does not report. */
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';

/** Returns the text of a file, or '' if it cannot be read. */
type ReadFile = (path: string) => string;

function readIfPossible(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/**
 * The lowest memory limit of the process's cgroup and of those above it, such as a systemd slice.
 * Infinity if there is none.
 */
export function cgroupMemoryLimit(read: ReadFile = readIfPossible): number {
  const groups = read('/proc/self/cgroup');
  const v1 = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m.exec(groups)?.[1];
  const group = v1 ?? /^0::(.*)$/m.exec(groups)?.[1];
  if (group === undefined) return Infinity;
  const type = v1 === undefined ? / - cgroup2 / : / - cgroup \S+ (\S+,)?memory(,|$)/;
  const mounts = read('/proc/self/mountinfo').split('\n');
  const limits = mounts
    .filter((mount) => type.test(mount))
    .flatMap((mount) => directoriesOf(group, mount))
    .flatMap((directory) => {
      if (v1 === undefined)
        return [read(`${directory}/memory.max`), read(`${directory}/memory.high`)];
      // This one includes the parents that a container cannot see.
      return /^hierarchical_memory_limit (\d+)$/m.exec(read(`${directory}/memory.stat`))?.[1] ?? '';
    });
  return Math.min(...limits.map((text) => positive(text) ?? Infinity));
}

/** The directories of `group` and of its parents in a mount, which may show only a subtree. */
function directoriesOf(group: string, mount: string): string[] {
  const [root = '', mountPoint = ''] = mount.split(' ').slice(3, 5).map(unescaped);
  const names = posix.relative(root, group).split('/').filter(Boolean);
  if (names[0] === '..') return [];
  return [mountPoint, ...names.map((_, at) => posix.join(mountPoint, ...names.slice(0, at + 1)))];
}

/** mountinfo writes spaces and backslashes in octal. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 8)),
  );
}

/** `vm.max_map_count`, or undefined if it is unknown. */
export function mappingsMax(): number | undefined {
  return positive(readIfPossible('/proc/sys/vm/max_map_count'));
}

function positive(text: string): number | undefined {
  return Number(text) > 0 ? Number(text) : undefined;
}
