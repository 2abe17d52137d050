/** Says what became of each mutant. */
import type { Trial } from './trial.js';

type Fate = 'killed' | 'survived' | 'hung' | 'crashed';

export function fateOf({ seeds, test }: Trial): Fate {
  if (seeds?.kind === 'died' || test === 'failed') return 'killed';
  if (seeds?.kind === 'hung' || test === 'hung') return 'hung';
  return test === 'crashed' ? 'crashed' : 'survived';
}

export function lineOf(trial: Trial): string {
  const { mutant, seeds, test } = trial;
  const ends: string[] = [];
  const seconds = `${Math.ceil((seeds?.cpuMs ?? 0) / 1000)} s`;
  if (seeds?.kind === 'died') ends.push(`seed ${seeds.seed}, ${seconds}: ${seeds.says}`);
  if (seeds?.kind === 'hung') ends.push(`seed ${seeds.seed} did not end`);
  if (seeds?.kind === 'survived') ends.push(`nothing in ${seeds.seeds} seeds, ${seconds}`);
  if (test === 'failed') ends.push(`killed by the test: ${mutant.test}`);
  if (fateOf(trial) !== 'killed') ends.push(fateOf(trial).toUpperCase());
  return `${mutant.name.padEnd(28)} ${ends.join('; ')}`;
}

export function summaryOf(trials: readonly Trial[]): string {
  const fates: readonly Fate[] = ['killed', 'survived', 'hung', 'crashed'];
  const counts = fates.map((fate) => {
    const names = trials.filter((trial) => fateOf(trial) === fate).map(({ mutant }) => mutant.name);
    const list = fate === 'killed' || names.length === 0 ? '' : ` (${names.join(', ')})`;
    return `${names.length} ${fate}${list}`;
  });
  return counts.join(', ');
}

/** The last lines of a run, in the form that CI collects from each of its steps. */
export function totalsOf(trials: readonly Trial[]): string[] {
  const alive = trials.filter((trial) => fateOf(trial) !== 'killed');
  return [
    ...alive.map((trial) => `FAIL ${fateOf(trial)}: npm run sim -- mutants ${trial.mutant.name}`),
    `${trials.length - alive.length} passed, ${alive.length} failed`,
  ];
}
