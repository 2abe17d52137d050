/**
 * Nobody should have to know the options of V8 to run a node well. So `cashe` starts Node.js once
 * more with them, in its own place: process id, standard streams and signals stay what they were.
 */
import { runtimeForNode } from '@cashe/server/runtime';

/** Node.js has it since 22.15; where it cannot be, as on Windows, it throws. */
interface Replaceable {
  execve?(file: string, args: readonly string[], env: NodeJS.ProcessEnv): never;
}

/** Returns only when the process stays as it is. Nothing may have been read or opened before. */
export function enterOwnRuntime(): void {
  const { argv, execPath, platform } = process;
  const { env, execArgv } = runtimeForNode(process.execArgv);
  if (execArgv.length === process.execArgv.length) return;
  if (!['linux', 'darwin'].includes(platform) || wouldLoseSomething()) return;
  (process as Replaceable).execve?.(execPath, [execPath, ...execArgv, ...argv.slice(1)], env);
}

/** All other descriptors are closed: to a parent, to a debugger, of `--config <(…)`. */
function wouldLoseSomething(): boolean {
  const { argv, env, execArgv, permission, send } = process;
  if (send !== undefined || permission !== undefined) return true;
  const words = [...execArgv, ...argv, ...Object.values(env)];
  return words.some((word = '') => /--inspect|\/(dev|proc\/self)\/fd\//.test(word));
}
