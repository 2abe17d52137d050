// Keeps mutation testing reliable: every mutant must match exactly one place, yield code that
// parses, and be recorded as killed in the results table.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { parseSync } from '@swc/core';
import { UsageError } from '../../src/cli/options.js';
import type { Mutant } from '../../src/mutants/mutant.js';
import { findTest } from '../../src/mutants/named-test.js';
import { parseMutantsCommand } from '../../src/mutants/options.js';
import { mutated, PlaceError, readSources, readTests } from '../../src/mutants/place.js';
import { mutants } from '../../src/mutants/registry.js';
import { seenIn, withTrials } from '../../src/mutants/table.js';

const root = join(__dirname, '../../../..');
const testing = readFileSync(join(root, 'docs', 'testing.md'), 'utf8');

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
      if (mutant.test !== undefined) expect(findTest(tests, mutant.test).name).toBe(mutant.test);
    },
  );

  it('has none that is not seen: `npm run mutants -- --tests --write NAME` tries it', () => {
    const names = mutants.map(({ name }) => name);
    expect(new Set(names).size).toBe(names.length);
    expect(seenIn(testing, mutants)).toEqual(names);
  });

  it('stands for every known bug of others whose feature exists', () => {
    const known = [...testing.matchAll(/^\| (B\d+) \|.*\| ([^|]*) \|$/gm)];
    const expected = known.filter(
      ([, , covered]) => !/^(there are none|no .* yet)$/.test(covered ?? ''),
    );
    const cited = mutants.flatMap(({ standsFor }) => standsFor.match(/B\d+/g) ?? []);
    const missing = expected.map(([, bug]) => bug).filter((bug) => !cited.includes(bug ?? ''));
    expect(missing).toEqual([]);
  });
});

const mutant: Mutant = {
  name: 'm',
  breaks: 'all',
  standsFor: 'R1',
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

describe('the table', () => {
  const head = testing.slice(testing.indexOf('| mutant |')).split('\n').slice(0, 2).join('\n');

  it('updates rows, keeps the others and drops rows of deleted mutants', () => {
    const other = { ...mutant, name: 'other' };
    const before = `a\n\n${head}\n| \`gone\` | x |\n| \`other\` | old |\n\nb\n`;
    const died = { kind: 'died', seed: 3, cpuMs: 1_200, says: 'a | b\nat x' } as const;
    const after = withTrials(before, [mutant, other], [{ mutant, seeds: died, test: undefined }]);
    const row = '| `m` | all | R1 | 3 | 2 | a \\| b | – |';
    expect(after).toBe(`a\n\n${head}\n${row}\n| \`other\` | old |\n\nb\n`);
    const trial = { mutant: { ...mutant, test: 'sees' }, seeds: undefined, test: true };
    expect(withTrials(after, [mutant], [trial])).toContain(row.replace('–', 'sees'));
  });
});

describe('the command line', () => {
  it.each([['frob'], ['m --minutes 0'], ['--jobs x'], ['--frob']])('rejects "%s"', (line) => {
    expect(() => parseMutantsCommand(line.split(' '), [mutant])).toThrow(UsageError);
  });

  it('runs the named mutants, or all by default', () => {
    expect(parseMutantsCommand(['m', '--minutes', '1'], [mutant])).toEqual({
      kind: 'run',
      mutants: [mutant],
      firstSeed: 1,
      minutes: 1,
      jobs: 1,
      testsOnly: false,
      writes: false,
    });
    expect(parseMutantsCommand([], [mutant])).toMatchObject({ mutants: [mutant], jobs: 1 });
  });
});
