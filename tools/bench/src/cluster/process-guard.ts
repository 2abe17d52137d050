/**
 * Prevents orphans. A paused or third-party child cannot notice that this process has died, so a
 * small shell waits for its stdin pipe to close and then kills the child.
 */
import { spawn } from 'node:child_process';

/** Returns a function that cancels the guard. */
export function guardProcess(pid: number): () => void {
  const guard = spawn('/bin/sh', ['-c', 'read -r _; kill -9 "$1"', 'sh', String(pid)], {
    // Detach, so that Ctrl-C in the terminal does not kill the guard too.
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  guard.unref();
  return () => {
    guard.kill('SIGKILL');
  };
}
