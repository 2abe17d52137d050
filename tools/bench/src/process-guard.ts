/**
 * A process that stands still, or is not ours, does not notice that this one is gone, however it
 * went. Its guard does, by the end of a pipe, and kills it.
 */
import { spawn } from 'node:child_process';

/** Returns a function that calls the guard off. */
export function guardProcess(pid: number): () => void {
  const guard = spawn('/bin/sh', ['-c', 'read -r _; kill -9 "$1"', 'sh', String(pid)], {
    // What a terminal sends to this group is not for it.
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  guard.unref();
  return () => {
    guard.kill('SIGKILL');
  };
}
