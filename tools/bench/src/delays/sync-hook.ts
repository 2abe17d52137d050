import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Builds a library for LD_PRELOAD that runs this C statement before each `fdatasync`. It replaces
 * the C library's function, so that it slows Redis and any release of Cashe alike.
 */
export function buildSyncHook(statement: string): string {
  const source = `
    #include <stdlib.h>
    #include <sys/syscall.h>
    #include <unistd.h>
    int fdatasync(int fd) {
      ${statement}
      return syscall(SYS_fdatasync, fd);
    }`;
  const dir = mkdtempSync(join(tmpdir(), 'cashe-slow-sync-'));
  process.once('exit', () => rmSync(dir, { recursive: true, force: true }));
  const library = join(dir, 'slow-sync.so');
  const args = ['-shared', '-fPIC', '-o', library, '-x', 'c', '-'];
  const { status, error, stderr } = spawnSync('cc', args, { input: source });
  if (status === 0 && process.platform === 'linux') return library;
  throw new Error(`a slow disk needs Linux and a C compiler named cc: ${error?.message ?? stderr}`);
}
