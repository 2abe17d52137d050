// Keeps mutation testing reliable: every mutant must match exactly one place, yield code that
// parses, and name only a test that exists.
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { parseSync } from '@swc/core';
import { UsageError } from '../../src/cli/options.js';
import type { Mutant } from '../../src/mutants/mutant.js';
import { findTest } from '../../src/mutants/named-test.js';
import { parseMutantsCommand } from '../../src/mutants/options.js';
import { mutated, PlaceError, readSources, readTests } from '../../src/mutants/place.js';
import { mutants } from '../../src/mutants/registry.js';
import { totalsOf } from '../../src/mutants/report.js';

const root = join(__dirname, '../../../..');

describe('the registry', () => {
  const sources = readSources(root);
  const tests = readTests(root);

  it.each(mutants.map((mutant) => [mutant.name, mutant] as const))(
    'locates %s',
    (_name, mutant) => {
      for (const { path, text } of mutated(sources, mutant)) {
        expect(text).not.toBe(sources.find((source) => source.path === path)?.text);
        expect(() => parseSync(text, { syntax: 'typescript', target: 'es2022' })).not.toThrow();
      }
      expect(findTest(tests, mutant.test).name).toBe(mutant.test);
    },
  );

  it('has unique names', () => {
    const names = mutants.map(({ name }) => name);
    expect(new Set(names).size).toBe(names.length);
  });
});

const mutant: Mutant = {
  name: 'm',
  breaks: 'all',
  test: 'a test title',
  find: 'if (a) b();',
  put: 'b();',
};
const source = (path: string, text: string) => ({ path, text });

describe('locating a mutant', () => {
  it('ignores line wrapping', () => {
    const files = mutated([source('a.ts', 'x;\nif (a)\n  b();\ny;')], mutant);
    expect(files).toEqual([source('a.ts', 'x;\nb();\ny;')]);
  });

  it('supports two edits, in one file or in two', () => {
    const both = { ...mutant, also: { find: 'c();', put: 'd();' } };
    const [one, other] = [source('a.ts', 'if (a) b(); c();'), source('b.ts', 'c();')];
    expect(mutated([one], both)).toEqual([source('a.ts', 'b(); d();')]);
    const first = source('a.ts', 'if (a) b();');
    expect(mutated([first, other], both)).toEqual([source('a.ts', 'b();'), source('b.ts', 'd();')]);
  });

  it.each([
    ['missing', [source('a.ts', 'if (a) c();')], 'mutant m: code not found in any source file'],
    [
      'not the only one',
      [source('a.ts', 'if (a) b();'), source('b.ts', 'if (a) b();')],
      'mutant m: code matches 2 places: a.ts, b.ts',
    ],
  ])('fails with the name of the mutant if its code is %s', (_case, files, message) => {
    expect(() => mutated(files, mutant)).toThrow(PlaceError);
    expect(() => mutated(files, mutant)).toThrow(message);
  });
});

describe('the command line', () => {
  it.each(['frob', 'm --minutes 0', '--jobs x', '--frob', '--draw 1', '--share 0', '--share 2'])(
    'rejects "%s"',
    (line) => {
      expect(() => parseMutantsCommand(line.split(' '), [mutant])).toThrow(UsageError);
    },
  );

  it('runs the named mutants, or all by default', () => {
    expect(parseMutantsCommand(['m', '--minutes', '1'], [mutant])).toEqual({
      kind: 'run',
      mutants: [mutant],
      firstSeed: 1,
      minutes: 1,
      jobs: 1,
      seeds: 'before the test',
    });
    expect(parseMutantsCommand([], [mutant])).toMatchObject({ mutants: [mutant], jobs: 1 });
  });

  it('gives each mutant to exactly one of N consecutive draws', () => {
    const drawn = Array.from({ length: 7 }, (_, at) => {
      const args = ['--share', '7', '--draw', String(2 ** 32 + at)];
      const command = parseMutantsCommand(args, mutants);
      expect(command).toMatchObject({ seeds: 'after the test' });
      return command.kind === 'run' ? command.mutants.map(({ name }) => name) : [];
    });
    expect(drawn.flat().sort()).toEqual(mutants.map(({ name }) => name).sort());
  });
});

describe('the report', () => {
  it('counts every mutant that was not killed as a failure', () => {
    const trials = (['failed', 'passed', 'hung'] as const).map((test) => {
      return { mutant, seeds: undefined, test };
    });
    expect(totalsOf(trials)).toEqual([
      'FAIL survived: npm run sim -- mutants m',
      'FAIL hung: npm run sim -- mutants m',
      '1 passed, 2 failed',
    ]);
  });
});
