// Walks every option and argument of every command, as if a shell variable were unset.
import { beforeAll, expect, it } from '@jest/globals';
import type { Argument, Command, Option } from 'commander';
import type { Actions } from '../../src/program/actions.js';
import { exitCodes } from '../../src/program/exit-codes.js';
import { describeCommands, runProgram } from '../../src/program/program.js';
import { fakeIo } from '../support/io.js';

interface Leaf {
  readonly path: readonly string[];
  readonly command: Command;
}

interface Ran {
  readonly code: number;
  readonly error: string;
  /** The arguments of the action, if one ran. */
  readonly given: readonly unknown[] | undefined;
}

async function run(argv: readonly string[]): Promise<Ran> {
  let given: unknown[] | undefined;
  const action = async (...all: unknown[]): Promise<number> => {
    given = all;
    return 0;
  };
  const io = fakeIo();
  const code = await runProgram(argv, new Proxy({} as Actions, { get: () => action }), io, '1');
  return { code, error: io.errorLines.join('\n'), given };
}

function leavesOf(command: Command, path: readonly string[]): Leaf[] {
  if (command.commands.length === 0) return [{ path, command }];
  return command.commands.flatMap((one) => leavesOf(one, [...path, one.name()]));
}

const sample = ({ argChoices }: Argument): string => argChoices?.[0] ?? '1';

/** The shortest valid rest of a command line. */
function needed({ registeredArguments, options }: Command): string[] {
  const mandatory = options.filter((one) => one.mandatory).map(({ long }) => `${long}=1`);
  return [...registeredArguments.filter((one) => one.required).map(sample), ...mandatory];
}

async function expectRejected(argv: readonly string[], name: string): Promise<void> {
  const { code, error, given } = await run(argv);
  const outcome = { code, hasRun: given !== undefined, isNamed: error.includes(name) };
  expect({ argv, ...outcome }).toEqual({
    argv,
    code: exitCodes.usage,
    hasRun: false,
    isNamed: true,
  });
}

let leaves: readonly Leaf[];
let options: readonly (Leaf & { readonly option: Option; readonly flag: string })[];
beforeAll(async () => {
  leaves = leavesOf(await describeCommands({} as Actions), []);
  options = leaves.flatMap((leaf) =>
    leaf.command.options
      .filter(({ required, optional }) => required || optional)
      .map((option) => ({ ...leaf, option, flag: option.long! })),
  );
  expect(options.length).toBeGreaterThan(500);
});

/** The options take turns, because each run builds all commands. */
const inTurn = <T>(at: number, forms: readonly T[]): T => forms[at % forms.length]!;

it('lets no option take the next flag as its value', async () => {
  const required = options.filter(({ option }) => option.required);
  for (const [at, { command, flag, option, path }] of required.entries()) {
    expect(option.short).toBeUndefined();
    const other = command.options.findLast((one) => one !== option)?.long ?? '--help';
    const pair = [flag, inTurn(at, [other, `${other}=1`, '--mistyped', '-h', '--'])];
    const before = [...pair, ...path, ...needed(command)];
    const after = [...path, ...needed(command), ...pair];
    await expectRejected(pair[1] === `${other}=1` ? before : after, flag);
  }
});

it('rejects an empty value of every option', async () => {
  for (const [at, { command, flag, path }] of options.entries()) {
    const empty = inTurn(at, [[flag, ''], [`${flag}=`]]);
    await expectRejected([...path, ...needed(command), ...empty], `${flag} must not be empty`);
  }
});

it('rejects every empty argument but the data of set and exec', async () => {
  const accepted: string[] = [];
  for (const { command, path } of leaves) {
    const all = command.registeredArguments;
    const flags = needed(command).filter((word) => word.startsWith('--'));
    for (const [at, argument] of all.entries()) {
      const words = all.map(sample);
      const argv = argument.variadic ? [...words, ''] : words.with(at, '');
      const name = `${path.join(' ')} ${argument.name()}`;
      const { code, error, given } = await run([...path, ...flags, ...argv]);
      if (given !== undefined) accepted.push(name);
      else expect([name, code, error.includes(argument.name())]).toEqual([name, 2, true]);
    }
  }
  expect(accepted).toEqual(['set value', 'exec command']);
});

it('has no optional argument whose absence widens a change', async () => {
  const optional = leaves
    .filter(({ command }) => command.registeredArguments.some(({ required }) => !required))
    .map(({ path }) => path.join(' '));
  const reads = ['config get', 'count', 'scan', 'subscribe', 'watch'];
  const takeStandardInput = ['delete-many', 'set', 'set-many', 'transaction'];
  const needAnOptionInstead = ['cert renew', 'clear', 'merge'];
  const changeNoMore = ['cert issue', 'init', 'transfer'];
  expect(optional.sort()).toEqual(
    [...reads, ...takeStandardInput, ...needAnOptionInstead, ...changeNoMore].sort(),
  );
  await expectRejected(['leave', '--replace'], 'id');
});

it.each([
  [['--zone', '--leaderaddr=a:1'], '--zone'],
  [['-zone', '-leaderaddr=a:1'], '--zone'],
  [['--leaderaddr='], '--leaderaddr'],
  [['-leaderaddr', ''], '--leaderaddr'],
  [['--exclude', '--dry-run', 'restore', 'file'], '--exclude'],
  [['--prefix', '', 'restore', 'file'], '--prefix'],
  [['set', 'k', 'v', '--tags', 'a', ''], '--tags'],
  [['access', 'role', 'set', 'app', '--write='], '--write-all'],
])('rejects %j, also without a command or before it', expectRejected);

it('takes a value that starts with a dash only if it cannot be a flag', async () => {
  expect((await run(['restore', 'file', '--exclude=--dry-run'])).given).toMatchObject([
    'file',
    { exclude: ['--dry-run'] },
  ]);
  const token = '-'.padEnd(43, 'x');
  expect((await run(['status', '--token', token])).given).toMatchObject([{ token }]);
  expect((await run(['increment', 'k', '--by', '-2'])).code).toBe(exitCodes.ok);
  expect((await run(['exec', '--', 'ECHO', '--database', '--json'])).code).toBe(exitCodes.ok);
});

it('grants all keys only on request', async () => {
  const { given } = await run(['access', 'role', 'set', 'app', '--read-all', '--write=a:']);
  expect(given?.[1]).toEqual([
    { verb: 'read', prefix: '' },
    { verb: 'write', prefix: 'a:' },
  ]);
});
