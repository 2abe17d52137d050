/** `npm run chaos -- fuzz`: sends malformed input to every port of a local cluster. */
import { runCommand } from '@cashe/bench';
import { tlsFrom } from './fuzz-cluster.js';
import { runFuzz } from './fuzz-run.js';
import { fuzzUsage, parseFuzzCommand } from './options.js';
import { describeFuzz } from './report.js';

const parentDir = './data/fuzz';
/** The shell convention: 128 + SIGINT. */
const interruptedCode = 130;

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function run(args: readonly string[]): Promise<number> {
  const command = parseFuzzCommand(args);
  if (command.kind === 'help') {
    say(fuzzUsage);
    return 0;
  }
  // Exit normally on a signal, so that the exit handler kills the nodes.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => process.exit(interruptedCode));
  }
  const { seed, from, inputs, certs } = command;
  const tls = certs === undefined ? undefined : tlsFrom(certs);
  say(`seed ${seed}`);
  const figures = await runFuzz({ seed, from, inputs, parentDir, say, tls });
  say(describeFuzz(figures));
  return figures.findings.length + figures.problems.length === 0 ? 0 : 1;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('fuzz', fuzzUsage, () => run(args));
}
