/** Command-line helpers shared by the bench and chaos tools. */
import { type ParseArgsConfig, parseArgs } from 'node:util';

/** Invalid command-line arguments. The message is shown to the user. */
export class UsageError extends Error {
  override readonly name: string = 'UsageError';
}

/** Calls `parseArgs` and rethrows its errors as UsageError. */
export function parseCommand<T extends ParseArgsConfig>(
  config: T,
): ReturnType<typeof parseArgs<T>> {
  try {
    return parseArgs(config);
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

export function wholeNumber(name: string, word: string, min: number, max: number): number {
  const value = /^[0-9]{1,15}$/.test(word) ? Number(word) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new UsageError(`--${name} must be a whole number from ${min} to ${max}, not ${word}`);
}

export function wholeNumbers(name: string, words: string, min: number, max: number): number[] {
  return words.split(',').map((word) => wholeNumber(name, word, min, max));
}

/** Returns `word` if it is an allowed value, and throws a UsageError otherwise. */
export function oneOf<T extends string>(name: string, word: string, allowed: readonly T[]): T {
  const found = allowed.find((one) => one === word);
  if (found !== undefined) return found;
  throw new UsageError(`--${name} takes ${allowed.join(', ')}; not ${word}`);
}

/** Parses a comma-separated list, without duplicates and in the order of `allowed`. */
export function listOf<T extends string>(name: string, words: string, allowed: readonly T[]): T[] {
  const chosen = words.split(',').map((word) => oneOf(name, word, allowed));
  return allowed.filter((one) => chosen.includes(one));
}

/** Selects cases by a comma-separated list of names, in which `*` stands for any text. */
export function casesNamed<T extends { readonly name: string }>(
  list: string,
  all: readonly T[],
): T[] {
  const chosen = list.split(',').flatMap((word) => {
    const pattern = new RegExp(`^${word.replace(/[^\w*-]/g, '\\$&').replaceAll('*', '.*')}$`);
    const found = all.filter(({ name }) => pattern.test(name));
    if (found.length === 0) throw new UsageError(`--cases has no case that matches ${word}`);
    return found;
  });
  return all.filter((one) => chosen.includes(one));
}

export function secondsOf(name: string, word: string): number {
  const value = /^[0-9]{1,2}(\.[0-9]{1,3})?$/.test(word) ? Number(word) : 0;
  if (value >= 0.05 && value <= 60) return value;
  throw new UsageError(`--${name} must be a number from 0.05 to 60, not ${word}`);
}

type CommandLoader = () => Promise<{ main(args: readonly string[]): Promise<void> }>;

/** Runs the subcommand that the first argument names, or else `fallback` with all arguments. */
export async function runSubcommand(
  args: readonly string[],
  fallback: CommandLoader,
  subcommands: Readonly<Record<string, CommandLoader>>,
): Promise<void> {
  const load = Object.entries(subcommands).find(([name]) => name === args[0])?.[1];
  const { main } = await (load ?? fallback)();
  await main(load === undefined ? args : args.slice(1));
}

/** Runs a command and uses its result as the exit code. Usage errors exit with 2, others with 1. */
export async function runCommand(
  name: string,
  usage: string,
  run: () => Promise<number>,
): Promise<void> {
  try {
    process.exitCode = await run();
  } catch (error) {
    const isUsage = error instanceof UsageError;
    process.stderr.write(`${name}: ${messageOf(error)}\n${isUsage ? `\n${usage}\n` : ''}`);
    process.exitCode = isUsage ? 2 : 1;
  }
}

/** Joins the messages of an error and its chain of causes. */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message}: ${messageOf(error.cause)}`;
}

export function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
