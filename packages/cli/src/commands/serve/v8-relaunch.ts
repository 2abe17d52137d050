/**
 * Re-executes Node.js with the V8 options that suit a server, so that operators need not set them.
 * `execve` keeps the process id, the standard streams and signal delivery.
 */
import { runtimeForNode } from '@cashe/server/runtime';

/** `execve` exists since Node.js 22.15, and throws on unsupported platforms such as Windows. */
interface Replaceable {
  execve?(file: string, args: readonly string[], env: NodeJS.ProcessEnv): never;
}

/**
 * Guesses whether the arguments start a node, without loading the parser. A wrong guess only costs
 * time, because `serve` relaunches too.
 */
export function looksLikeServe(args: readonly string[]): boolean {
  const [first = 'serve'] = args;
  if (first !== 'serve' && !first.startsWith('-')) return false;
  // An argument that was not UTF-8 contains U+FFFD, and a relaunch would lose its original bytes.
  return !args.some((word) =>
    /^(-h|--help|--help-all|-V|--version)$|^--endpoint|\ufffd/.test(word),
  );
}

/**
 * Returns only if the process is not replaced. Must run before any input is read or file opened.
 */
export function relaunchWithV8Options(): void {
  const { argv, execPath, platform } = process;
  const { env, execArgv } = runtimeForNode(process.execArgv);
  if (execArgv.length === process.execArgv.length) return;
  if (!['linux', 'darwin'].includes(platform) || wouldLoseSomething()) return;
  (process as Replaceable).execve?.(execPath, [execPath, ...execArgv, ...argv.slice(1)], env);
}

/**
 * True if the process may depend on something that `execve` would drop, such as an IPC channel, a
 * debugger, or an inherited file descriptor as in `--config <(…)`.
 */
function wouldLoseSomething(): boolean {
  const { argv, env, execArgv, permission, send } = process;
  if (send !== undefined || permission !== undefined) return true;
  const words = [...execArgv, ...argv, ...Object.values(env)];
  return words.some((word = '') => /--inspect|\/(dev|proc\/self)\/fd\//.test(word));
}
