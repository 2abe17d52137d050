/** Starts a third-party server process installed on the system. */
import { Subprocess } from '@cashe/server/runtime';
import { guardProcess } from '../cluster/process-guard.js';

export interface ForeignProgram {
  readonly command: string;
  /** The Debian package that provides the command. */
  readonly debianPackage: string;
}

/** Sends the process's output to `logFile`. Rejects if the program is not installed. */
export async function startForeign(
  { command, debianPackage }: ForeignProgram,
  args: readonly string[],
  logFile: string,
  variables: NodeJS.ProcessEnv = {},
): Promise<Subprocess> {
  // Pass a minimal environment, because etcd reads options from environment variables.
  const env = { PATH: process.env['PATH'], ...variables };
  const subprocess = new Subprocess(command, args, { env, output: { file: logFile } });
  const { pid } = subprocess.child;
  if (pid === undefined) {
    const { error } = await subprocess.exited;
    if (error?.code !== 'ENOENT') throw error;
    const cure = `apt-get update && apt-get install -y ${debianPackage}`;
    throw new Error(`${command} is not installed; on Debian: ${cure}`);
  }
  void subprocess.exited.then(guardProcess(pid));
  return subprocess;
}
