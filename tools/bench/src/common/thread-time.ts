/** The CPU time of another process's threads. Only Linux reports it. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface HasPid {
  readonly pid?: number | undefined;
}

/** The main thread limits a node that has cores to spare for I/O, the JIT and the GC. */
export function mainThreadMicros({ pid }: HasPid): number {
  return threadMicros(`/proc/${pid}`);
}

export function allThreadsMicros({ pid }: HasPid): number {
  const dir = `/proc/${pid}/task`;
  return readdirSync(dir).reduce((sum, thread) => sum + threadMicros(join(dir, thread)), 0);
}

function threadMicros(dir: string): number {
  return Number(readFileSync(join(dir, 'schedstat'), 'utf8').split(' ')[0]) / 1_000;
}
