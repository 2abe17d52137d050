import { describe, expect, it } from '@jest/globals';
import { runSubcommand } from '../src/common/command-line.js';

describe('a subcommand', () => {
  it.each([
    ['trace file --limit=1', ['trace', 'file', '--limit=1']],
    ['--plot trace', ['default', '--plot', 'trace']],
    ['toString', ['default', 'toString']],
  ])('is selected by the first argument only: %s', async (line, expected) => {
    const ran: string[] = [];
    const command = (name: string) => async () => ({
      main: async (args: readonly string[]) => void ran.push(name, ...args),
    });
    await runSubcommand(line.split(' '), command('default'), { trace: command('trace') });
    expect(ran).toEqual(expected);
  });
});
