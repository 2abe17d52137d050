/** Runs a `cashe` command in this process, and captures its output and exit code. */
import { clusterActions } from '../../src/commands/cluster/cluster-commands.js';
import { runHere } from '../../src/main.js';
import { fakeIo } from './io.js';

export interface Ran {
  readonly code: number;
  /** Standard output, then standard error. */
  readonly text: string;
}

export async function cashe(args: readonly string[]): Promise<Ran> {
  const io = fakeIo();
  const code = await runHere(args, io);
  return { code, text: [...io.out, ...io.errorLines.map((line) => `${line}\n`)].join('') };
}

/** Runs `cashe status` against the fake nodes that `open` returns. */
export async function statusOf(open: Parameters<typeof clusterActions>[0]): Promise<Ran> {
  const io = fakeIo();
  const code = await clusterActions(open, io).status({ endpoints: ['a'], timeoutMs: 60_000 });
  return { code, text: io.out.join('') };
}
