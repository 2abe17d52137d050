/**
 * `npm run sim -- mutants`: mutation testing. Reports whether and how quickly the checks detect
 * each deliberate bug.
 */

import { fileURLToPath } from 'node:url';
import type { Mutant } from './mutant.js';
import { type MutantsCommand, parseMutantsCommand, usage } from './options.js';
import { mutants } from './registry.js';
import { fateOf, lineOf, summaryOf, totalsOf } from './report.js';
import { type Trial, Trials } from './trial.js';

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url));

const say = (line: string): void => console.log(line);

export async function main(args: readonly string[]): Promise<number> {
  const command = parseMutantsCommand(args, mutants);
  if (command.kind === 'help') say(usage);
  if (command.kind === 'list') for (const mutant of mutants) say(titleOf(mutant));
  return command.kind === 'run' ? run(command) : 0;
}

async function run(command: MutantsCommand): Promise<number> {
  const { mutants: chosen, jobs } = command;
  const trials = new Trials(ROOT, command, say);
  const done: Trial[] = [];
  const left = [...chosen];
  const work = async (): Promise<void> => {
    for (let next = left.shift(); next !== undefined; next = left.shift()) {
      const trial = await trials.run(next);
      done.push(trial);
      say(lineOf(trial));
    }
  };
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      trials.close();
      process.exit(1);
    });
  }
  try {
    await trials.checkTests(chosen);
    await Promise.all(Array.from({ length: jobs }, work));
  } finally {
    trials.close();
  }
  for (const line of [summaryOf(done), ...totalsOf(done)]) say(line);
  return done.every((trial) => fateOf(trial) === 'killed') ? 0 : 1;
}

function titleOf({ name, breaks }: Mutant): string {
  return `${name.padEnd(28)} ${breaks}`;
}
