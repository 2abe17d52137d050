/**
 * Prepares a command line for Commander, which by itself accepts options only after their command,
 * takes any next word for an option's value, and obeys `-h` and `-V` even where they stand for a
 * key or a value.
 */
import type { Command, Option } from 'commander';
import { CommandError, exitCodes } from './exit-codes.js';

const HELP_FLAGS: ReadonlySet<string> = new Set(['-h', '--help']);
export const VERSION_FLAGS: ReadonlySet<string> = new Set(['-V', '--version']);
/** The names of the arguments that hold a user's data, which may start with a dash. */
const TEXT_ARGUMENTS: readonly string[] = ['key', 'value', 'prefix', 'tag', 'channels', 'command'];
/** The arguments that may be empty, because they are stored or sent as they are. */
const DATA_ARGUMENTS: readonly string[] = ['cashe set <value>', 'cashe exec <command>'];
/** One in 64 of the tokens that a cluster generates starts with a dash. No option is that long. */
const GENERATED_TOKEN = /^[\w-]{43}$/;
export const DASH_HINT = 'put -- before an argument that starts with a dash';

interface CommandLine {
  /** The innermost command that the line names, or the program itself. */
  readonly command: Command;
  /** The words to parse, which begin with the command. */
  readonly words: readonly string[];
}

/**
 * Throws a CommandError if an option lacks its value, or if a request for the help or the version
 * may mean something else.
 */
export function readCommandLine(program: Command, argv: readonly string[]): CommandLine {
  const path: string[] = [];
  const leading: string[] = [];
  const rest = [...argv];
  let command = program;
  while (command.commands.length > 0) {
    const [word, next] = rest;
    if (word === undefined) break;
    const named = subcommand(command, word);
    if (named !== undefined) {
      command = named;
      path.push(...rest.splice(0, 1));
    } else if (!isOption(word)) break;
    else leading.push(rest.splice(0, takesNext(command, word, next) ? 2 : 1).join('='));
  }
  const own = [...leading, ...rest];
  // Without a command, the options are those of the default command.
  const parser = command === program ? subcommand(program, 'serve') : command;
  const others = withoutOptions(command, own);
  if (parser !== undefined) rejectMissingValues(withoutOptions(parser, own).values);
  if (others.hasInfoFlag) rejectAmbiguousInfoFlag(command, others.words);
  if (others.hasInfoFlag && others.words.some((word) => VERSION_FLAGS.has(word))) {
    return { command, words: ['--version'] };
  }
  if (command.commands.length > 0 && rest[0] === 'help' && HELP_FLAGS.has(rest[1] ?? '')) {
    return { command, words: [...path, 'help', ...rest.slice(2)] };
  }
  if (command !== program) return { command, words: [...path, ...own] };
  // A mistyped command is reported, rather than the options that it would have taken.
  const isMistyped =
    ![undefined, 'help', '--'].includes(rest[0]) &&
    leading.every((word) => meaningsOf(program, word).length > 0);
  return { command, words: isMistyped ? rest.slice(0, 1) : argv };
}

const isInfoFlag = (word: string): boolean => HELP_FLAGS.has(word) || VERSION_FLAGS.has(word);
const isOption = (word: string): boolean => /^-(?!-?$|\.?\d)/.test(word);
const isValue = (word: string | undefined): word is string =>
  word !== undefined && word !== '--' && (!isOption(word) || GENERATED_TOKEN.test(word));

function subcommand(parent: Command, word: string): Command | undefined {
  return parent.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
}

/** Also finds an option by Go's spelling, with one dash. */
function optionOf(command: Command, word: string): Option | undefined {
  const [name] = word.split('=', 1);
  return command.options.find(({ long }) => long === name || long === `-${name}`);
}

/** The options of this name in all commands below `parent`. */
function meaningsOf(parent: Command, word: string): Option[] {
  return parent.commands.flatMap((one) => optionOf(one, word) ?? meaningsOf(one, word));
}

/** Whether `next` is the value of an option that precedes the subcommand of `parent`. */
function takesNext(parent: Command, word: string, next: string | undefined): boolean {
  if (!isValue(next) || word.includes('=') || isInfoFlag(word)) return false;
  const meanings = meaningsOf(parent, word);
  const named = subcommand(parent, next);
  if (meanings.some(({ required }) => required)) {
    // An option such as --tags takes a value in one command, and none in another.
    return named === undefined || optionOf(named, word)?.required !== false;
  }
  const isSwitch = meanings.length > 0 && meanings.every(({ optional }) => !optional);
  return !isSwitch && named === undefined;
}

interface OptionValue {
  readonly option: Option;
  /** Undefined if the option needs a value, and none follows. */
  readonly value: string | undefined;
}

interface Remainder {
  readonly words: readonly string[];
  readonly values: readonly OptionValue[];
  /** Whether a flag for the help or the version precedes any `--`. */
  readonly hasInfoFlag: boolean;
}

/** Leaves the flags for the help and the version, and all words that could be arguments. */
function withoutOptions(command: Command, given: readonly string[]): Remainder {
  const words: string[] = [];
  const values: OptionValue[] = [];
  const rest = given.toReversed();
  const isValueNext = (): boolean => rest.at(-1)?.startsWith('-') === false;
  for (let word = rest.pop(); word !== undefined && word !== '--'; word = rest.pop()) {
    const option = isOption(word) ? optionOf(command, word) : undefined;
    if (isInfoFlag(word) || !isOption(word)) words.push(word);
    else if (option === undefined) {
      if (command.registeredArguments.length > 0) words.push(word);
    } else if (word.includes('='))
      values.push({ option, value: word.slice(word.indexOf('=') + 1) });
    else if (option.required || (option.optional && isValueNext())) {
      do values.push({ option, value: isValue(rest.at(-1)) ? rest.pop() : undefined });
      while (option.variadic && isValueNext());
    }
  }
  return { words: [...words, ...rest.toReversed()], values, hasInfoFlag: words.some(isInfoFlag) };
}

/**
 * An unset shell variable leaves an option without a value, or with an empty one. The error omits
 * the next word, which may be a secret.
 */
function rejectMissingValues(values: readonly OptionValue[]): void {
  const missing = values.find(({ value }) => !value);
  if (missing === undefined) return;
  const { long } = missing.option;
  const message =
    missing.value === undefined
      ? `${long} needs a value; write one that starts with a dash as ${long}=VALUE`
      : `${long} must not be empty${allKeysHint(missing.option)}`;
  throw new CommandError(exitCodes.usage, message);
}

function allKeysHint({ long }: Option): string {
  return long === '--read' || long === '--write' ? `; for all keys, use ${long}-all` : '';
}

/** An empty argument would mean all keys, or the default node, in many commands. */
export function rejectEmptyArguments(command: Command): void {
  for (const [at, word] of command.args.entries()) {
    const argument = command.registeredArguments[at] ?? command.registeredArguments.at(-1);
    if (word !== '' || argument === undefined) continue;
    const name = `${fullName(command)} <${argument.name()}>`;
    if (DATA_ARGUMENTS.includes(name)) continue;
    throw new CommandError(exitCodes.usage, `the argument <${argument.name()}> must not be empty`);
  }
}

/**
 * The help and the version exit with 0, which a script takes for the success of its command. So in
 * a command that takes data, the flag must stand alone, or follow all arguments that it can take.
 * Elsewhere only `-h WORD` is ambiguous, because redis-cli names a host that way.
 */
function rejectAmbiguousInfoFlag(command: Command, words: readonly string[]): void {
  const expected = command.registeredArguments;
  const at = words.findIndex(isInfoFlag);
  const isUnknown = command.commands.length > 0 && at > 0 && words[0] !== 'help';
  const flag = words[at] ?? '';
  const hasRoom = at < expected.length || expected.some(({ variadic }) => variadic);
  const isLast = words.slice(at).every(isInfoFlag);
  const takesText = expected.some((one) => TEXT_ARGUMENTS.includes(one.name()));
  const isAmbiguous = takesText ? hasRoom || !isLast : isUnknown || (flag === '-h' && !isLast);
  if (words.length === 1 || !isAmbiguous) return;
  const advice = [
    `for the ${HELP_FLAGS.has(flag) ? 'help' : 'version'}, run ${fullName(command)} ${flag}`,
    ...(expected.length > 0 ? [DASH_HINT] : []),
    ...(flag === '-h' ? ['name a host with --endpoint HOST:PORT'] : []),
  ];
  const message = `${flag} among arguments is ambiguous, so nothing was done: ${advice.join('; ')}`;
  throw new CommandError(exitCodes.usage, message);
}

export function fullName(command: Command): string {
  return command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;
}
