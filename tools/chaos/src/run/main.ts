/**
 * `npm run chaos`: injects faults into a cluster of real processes and checks the client history.
 */
import { runCommand, say } from '@cashe/bench';
import { checkHistory } from '../check/check-history.js';
import { runChaos } from './chaos-run.js';
import { chaosUsage, parseChaosCommand } from './options.js';
import { describeRun } from './report.js';
import { readHistory } from './run-files.js';

const parentDir = './data/chaos';
/** The shell convention: 128 + SIGINT. */
const interruptedCode = 130;

async function run(args: readonly string[]): Promise<number> {
  const command = parseChaosCommand(args);
  switch (command.kind) {
    case 'help':
      say(chaosUsage);
      return 0;
    case 'check': {
      const { kind, violations } = checkHistory(await readHistory(command.dir), []);
      for (const text of violations) say(text);
      say(kind);
      return kind === 'survived' ? 0 : 1;
    }
    case 'run': {
      // Call `process.exit` on a signal, so that the 'exit' handlers run and kill the nodes.
      for (const signal of ['SIGINT', 'SIGTERM'] as const) {
        process.once(signal, () => process.exit(interruptedCode));
      }
      const results = await runChaos({ ...command.run, parentDir, say });
      say(`\n${describeRun(results)}`);
      return results.outcome.kind === 'survived' ? 0 : 1;
    }
  }
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('chaos', chaosUsage, () => run(args));
}
