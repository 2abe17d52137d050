/**
 * `npm run sim -- mutants`: mutation testing. Reports whether and how quickly the checks detect
 * each deliberate bug.
 */
import { fileURLToPath } from 'node:url';
import type { Mutant } from './mutant.js';
import { type MutantsCommand, parseMutantsCommand, usage } from './options.js';
import { mutants } from './registry.js';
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
      printResult(trial);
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
  const unseen = done.filter(({ seeds, test }) => seeds?.kind !== 'died' && test !== true);
  const names = unseen.map(({ mutant }) => mutant.name).join(', ');
  say(`${done.length} mutants, ${unseen.length} survived${names === '' ? '' : `: ${names}`}`);
  return unseen.length === 0 ? 0 : 1;
}

function printResult({ mutant, seeds, test }: Trial): void {
  const ends: string[] = [];
  const seconds = `${Math.ceil((seeds?.cpuMs ?? 0) / 1000)} s`;
  if (seeds?.kind === 'died') ends.push(`seed ${seeds.seed}, ${seconds}: ${seeds.says}`);
  if (seeds?.kind === 'survived') ends.push(`nothing in ${seeds.seeds} seeds, ${seconds}`);
  if (test === true) ends.push(`killed by the test: ${mutant.test}`);
  if (seeds?.kind !== 'died' && test !== true) ends.push('SURVIVED');
  say(`${mutant.name.padEnd(28)} ${ends.join('; ')}`);
}

function titleOf({ name, breaks }: Mutant): string {
  return `${name.padEnd(28)} ${breaks}`;
}
