/** Runs a `cashe` command in this process, and captures its output and exit code. */
import { runHere } from '../../../src/cli/main.js';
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
