/** Tests whether a mutant is detected: by simulator seeds, or by the test that it names. */

import { execFile } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { type HuntResult, hunt } from './hunt.js';
import type { Mutant } from './mutant.js';
import { findTest, runTests, type TestOutcome } from './named-test.js';
import { mutated, readSources, readTests, type SourceFile, workspacesOf } from './place.js';

/** Files and folders outside the workspaces that tests need. */
const SHARED = ['test', 'certs', 'scripts', 'jest.config.cjs', 'package.json'];

export interface Trial {
  readonly mutant: Mutant;
  /** The result of running simulator seeds on the mutant. Undefined if none were run. */
  readonly seeds: HuntResult | undefined;
  /** How the named test ended on the mutant. Undefined if the test was not run. */
  readonly test: TestOutcome | undefined;
}

/** Whichever comes second, the seeds or the test, runs only if the mutant is still alive. */
export type SeedsTurn = 'before the test' | 'after the test' | 'never';

interface TrialOptions {
  readonly firstSeed: number;
  /** CPU time limit for each mutant's seeds. */
  readonly minutes: number;
  readonly seeds: SeedsTurn;
}

export class Trials {
  readonly #root: string;
  readonly #home: string = mkdtempSync(join(tmpdir(), 'cashe-mutants-'));
  readonly #sources: readonly SourceFile[];
  readonly #tests: readonly SourceFile[];
  readonly #firstSeed: number;
  readonly #cpuMsMax: number;
  readonly #seeds: SeedsTurn;
  readonly #say: (line: string) => void;
  /** Caches whether each seed passes on the unmodified code. */
  readonly #controls = new Map<number, Promise<boolean>>();
  /** Restored copies. Jest's cache makes a mutant several times faster to test in one of these. */
  readonly #unusedCopies: string[] = [];

  /** Copies the repository, so `root` may be edited while the trials run. */
  constructor(root: string, options: TrialOptions, say: (line: string) => void) {
    this.#root = root;
    this.#firstSeed = options.firstSeed;
    this.#cpuMsMax = options.minutes * 60_000;
    this.#seeds = options.seeds;
    this.#say = say;
    this.#sources = readSources(root);
    this.#tests = readTests(root);
    copyTree(root, this.#control);
  }

  /**
   * Verifies that the mutants' tests pass on the unmodified code. Otherwise their failure on a
   * mutant would prove nothing.
   */
  async checkTests(mutants: readonly Mutant[]): Promise<void> {
    const tests = mutants.map(({ test }) => findTest(this.#tests, test));
    if (tests.length === 0 || (await runTests(this.#control, tests)) === 'passed') return;
    const paths = [...new Set(tests.map(({ path }) => path))];
    throw new Error(`a test fails on the unmodified code: run npx jest ${paths.join(' ')}`);
  }

  async run(mutant: Mutant): Promise<Trial> {
    const copy = this.#unusedCopies.pop() ?? this.#newCopy();
    const files = mutated(this.#sources, mutant);
    for (const file of files) await compileInto(copy, file);
    const turn = mutant.isSimulated === false ? 'never' : this.#seeds;
    let seeds = turn === 'before the test' ? await this.#hunt(copy) : undefined;
    const test = seeds?.kind === 'died' ? undefined : await this.#test(copy, mutant.test);
    if (turn === 'after the test' && test !== 'failed') seeds = await this.#hunt(copy);
    for (const path of files.flatMap(({ path }) => [path, outputOf(path)]))
      cpSync(join(this.#control, path), join(copy, path));
    this.#unusedCopies.push(copy);
    return { mutant, seeds, test };
  }

  close(): void {
    rmSync(this.#home, { recursive: true, force: true });
  }

  get #control(): string {
    return join(this.#home, 'control');
  }

  #newCopy(): string {
    const copy = mkdtempSync(join(this.#home, 'mutant-'));
    copyTree(this.#control, copy);
    return copy;
  }

  #test(copy: string, name: string): Promise<TestOutcome> {
    return runTests(copy, [findTest(this.#tests, name)]);
  }

  async #hunt(copy: string): Promise<HuntResult> {
    let firstSeed = this.#firstSeed;
    let cpuMs = 0;
    for (;;) {
      const cpuMsMax = this.#cpuMsMax - cpuMs;
      const options = { firstSeed, lastSeed: Number.MAX_SAFE_INTEGER, cpuMsMax };
      const result = await hunt(this.#root, copy, options);
      cpuMs += result.cpuMs;
      if (result.kind === 'survived') {
        return { ...result, seeds: firstSeed + result.seeds - this.#firstSeed, cpuMs };
      }
      if (await this.#passesWithout(result.seed)) return { ...result, cpuMs };
      this.#say(`seed ${result.seed} also fails on the unmodified code: this is a real bug`);
      firstSeed = result.seed + 1;
    }
  }

  #passesWithout(seed: number): Promise<boolean> {
    let control = this.#controls.get(seed);
    if (control === undefined) {
      const options = { firstSeed: seed, lastSeed: seed, cpuMsMax: Number.POSITIVE_INFINITY };
      control = hunt(this.#root, this.#control, options).then(({ kind }) => kind === 'survived');
      this.#controls.set(seed, control);
    }
    return control;
  }
}

/**
 * Copies the workspaces and their build output, so that one file can be replaced by a mutant. The
 * copy is independent of the original, so either may change.
 * Third-party dependencies are symlinked.
 */
function copyTree(root: string, to: string): void {
  const scope = join(to, 'node_modules', '@cashe');
  mkdirSync(scope, { recursive: true });
  for (const name of readdirSync(join(root, 'node_modules'))) {
    if (name === '@cashe') continue;
    symlinkSync(join(root, 'node_modules', name), join(to, 'node_modules', name));
  }
  const filter = (file: string): boolean => !/node_modules$|\.(map|d\.ts)$/.test(file);
  for (const name of [...SHARED, 'packages', 'tools']) {
    cpSync(join(root, name), join(to, name), { recursive: true, filter });
  }
  for (const folder of workspacesOf(root)) {
    const [from, copy] = [join(root, folder), join(to, folder)];
    const own = join(from, 'node_modules');
    if (existsSync(own)) symlinkSync(own, join(copy, 'node_modules'));
    symlinkSync(copy, join(scope, basename(folder)));
  }
}

/** Matches the base tsconfig, without type checking, because a mutant need not be well typed. */
const COMPILER_OPTIONS = [
  ...['--ignoreConfig', '--noCheck', '--noResolve', '--verbatimModuleSyntax'],
  ...['--module', 'nodenext', '--target', 'es2023', '--moduleDetection', 'force', '--types', ''],
];

function outputOf(source: string): string {
  return source.replace(/([/\\])src(?=[/\\])/, '$1dist').replace(/\.ts$/, '.js');
}

/** Compiles one source file into the copy's `dist` folder. */
async function compileInto(copy: string, { path, text }: SourceFile): Promise<void> {
  const source = join(copy, path);
  mkdirSync(dirname(source), { recursive: true });
  writeFileSync(source, text);
  const out = join(copy, dirname(outputOf(path)));
  const compiler = join(copy, 'node_modules', 'typescript', 'bin', 'tsc');
  const options = [...COMPILER_OPTIONS, '--outDir', out, source];
  try {
    await promisify(execFile)(process.execPath, [compiler, ...options]);
  } catch (error) {
    const { stdout = '' } = error as { stdout?: string };
    throw new Error(`${basename(path)} with its mutant does not compile: ${stdout}`, {
      cause: error,
    });
  }
}
