/** Starts one node of the local cluster as a child process. */
import { runtimeForNode, Subprocess } from '@cashe/server/runtime';
import { LineSplitter } from './line-splitter.js';

/** `command` is the path of cashe.mjs. */
export function startLocalNode(
  command: string,
  args: readonly string[],
  onLine: (line: string) => void,
): Subprocess {
  const { env, execArgv } = runtimeForNode();
  // The node must not receive the terminal's Ctrl-C, so that the launcher controls the shutdown
  // order.
  const options = { env, output: 'pipe', hasOwnGroup: true } as const;
  const node = Subprocess.node([...execArgv, command, ...args], options);
  for (const stream of [node.child.stdout, node.child.stderr]) {
    const lines = new LineSplitter(onLine);
    stream?.on('data', (chunk: Uint8Array) => lines.push(chunk));
    stream?.once('end', () => lines.end());
  }
  void node.exited.then(({ error }) => error && onLine(`cannot start: ${error.message}`));
  return node;
}
