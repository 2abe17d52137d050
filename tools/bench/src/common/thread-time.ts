/** The CPU time, wake-ups and memory of another process. Only Linux reports them. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface HasPid {
  readonly pid?: number | undefined;
}

/** The main thread limits a node that has cores to spare for I/O, the JIT and the GC. */
export function mainThreadMicros({ pid }: HasPid): number {
  return threadMicros(`/proc/${pid}`);
}

export function allThreadsMicros(owner: HasPid): number {
  return sumOverThreads(owner, threadMicros);
}

/** How often the threads have gone to sleep of their own accord. */
export function wakeUpCount(owner: HasPid): number {
  return sumOverThreads(owner, (dir) => {
    const status = readFileSync(join(dir, 'status'), 'utf8');
    return Number.parseInt(status.split('\nvoluntary_ctxt_switches:')[1] ?? '', 10);
  });
}

export function peakResidentBytes({ pid }: HasPid): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return 1_024 * Number.parseInt(status.split('\nVmHWM:')[1] ?? '', 10);
}

function sumOverThreads({ pid }: HasPid, read: (dir: string) => number): number {
  const dir = `/proc/${pid}/task`;
  return readdirSync(dir).reduce((sum, thread) => sum + read(join(dir, thread)), 0);
}

function threadMicros(dir: string): number {
  return Number(readFileSync(join(dir, 'schedstat'), 'utf8').split(' ')[0]) / 1_000;
}
