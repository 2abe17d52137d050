/** `npm run sim`: replays a seed, searches for failing seeds, or measures performance. */

import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import {
  type Command,
  parseCommand,
  type ReplayCommand,
  type SearchCommand,
  UsageError,
  usage,
} from './cli/options.js';
import { measureSpeed } from './cli/speed.js';
import { injectedFaults, minimise } from './run/minimize.js';
import { replayCommand } from './run/run-plan.js';
import { type Runner, type RunReport, runAndReport } from './run/run-report.js';
import { addStats, describeSharding, noStats, type RunStats } from './run/run-stats.js';
import { search, seedsOf, totalsOf } from './run/search.js';
import { ThreadRunner } from './run/thread-runner.js';
import { measureSize } from './size/size.js';

const PROGRESS_MS = 5_000;
/** Upper bound for a random first seed, leaving enough 32-bit seeds for any search. */
const FRESH_MAX = 2 ** 31;

const say = (line: string): void => console.log(line);
const runHere: Runner = (plan) => runAndReport(plan);

async function main(command: Command): Promise<number> {
  switch (command.kind) {
    case 'replay':
      return replay(command);
    case 'search':
      return searchSeeds(command);
    case 'speed':
      return (await measureSpeed(runHere, say)) ? 0 : 1;
    case 'size':
      await measureSize(say);
      return 0;
    case 'help':
      say(usage);
      return 0;
  }
}

async function replay({ plan, trace, minimiseRuns }: ReplayCommand): Promise<number> {
  const tracer = (atMs: number, line: string): void =>
    say(`${atMs.toFixed(3).padStart(11)} ${line}`);
  const report = await runAndReport(plan, trace ? tracer : undefined);
  if (report.failure === undefined) {
    say(report.line);
    return 0;
  }
  printResult(report);
  if (trace) say(report.failure.stack);
  if (minimiseRuns > 0) await printMinimized(report, runHere, minimiseRuns);
  return 1;
}

async function searchSeeds(command: SearchCommand): Promise<number> {
  const { jobs, keepGoing, shardCount, recovery, memory, slow, minimiseRuns } = command;
  const threads = Array.from({ length: jobs === 1 ? 0 : jobs }, () => new ThreadRunner());
  const inThreads = threads.map(
    (thread): Runner =>
      (plan) =>
        thread.run(plan),
  );
  const runners = inThreads.length === 0 ? [runHere] : inThreads;
  const startMs = performance.now();
  const progress = new Progress(startMs);
  let printedMs = startMs;
  const onReport = (report: RunReport): void => {
    progress.add(report.stats);
    if (report.failure !== undefined) printResult(report);
    else if (command.last !== undefined) say(report.line);
    if (performance.now() - printedMs < PROGRESS_MS) return;
    printedMs = performance.now();
    say(progress.line(printedMs));
  };
  const nextSeed = seedsFor(command);
  const failed = await search({
    runners,
    nextSeed,
    keepGoing,
    shardCount,
    recovery,
    memory,
    configuration: command.configuration,
    slow,
    onReport,
  });
  say(progress.line(performance.now()));
  const [first] = failed;
  const [runner = runHere] = runners;
  if (first !== undefined && minimiseRuns > 0) await printMinimized(first, runner, minimiseRuns);
  await Promise.all(threads.map((thread) => thread.close()));
  for (const line of totalsOf(progress.runs, failed)) say(line);
  return first === undefined ? 0 : 1;
}

function seedsFor({ first, last, minutes }: SearchCommand): () => number | undefined {
  const from = first ?? randomInt(FRESH_MAX);
  if (last !== undefined) return seedsOf(from, last);
  say(`fresh seeds from ${from}, commit ${commitOf(import.meta.dirname)}`);
  const endMs = performance.now() + minutes * 60_000;
  const next = seedsOf(from, 2 * FRESH_MAX - 1);
  return () => (performance.now() < endMs ? next() : undefined);
}

function printResult({ line, plan }: RunReport): void {
  say(`${line}\n  commit ${commitOf(import.meta.dirname)}`);
  say(`  replay: ${replayCommand(plan)}`);
}

async function printMinimized(found: RunReport, run: Runner, runsMax: number): Promise<void> {
  say(`shrinking the failure in at most ${runsMax} runs`);
  const { report, runs } = await minimise(found, run, runsMax);
  const { size, stats } = report;
  const faults = `${injectedFaults(report).length} of ${found.stats.faultCount} faults`;
  const clients = `${size.clientCount} clients of ${size.callersPerClient} callers`;
  say(`after ${runs} runs: ${faults}, ${clients}, safety phase of ${size.safetyMs} ms`);
  say(`  ${report.line} (${stats.events} events, before ${found.stats.events})`);
  say(`  replay: ${replayCommand(report.plan)}`);
}

async function dispatch(args: readonly string[]): Promise<number> {
  if (args[0] !== 'mutants') return main(parseCommand(args));
  return (await import('./mutants/main.js')).main(args.slice(1));
}

/**
 * Returns the git commit, with `-dirty` appended for uncommitted changes, or `unknown` without git.
 * It is printed with a seed, because a seed reproduces a run only on the same code.
 */
function commitOf(directory: string): string {
  try {
    const dirty = git(directory, ['status', '--porcelain']) === '' ? '' : '-dirty';
    return git(directory, ['rev-parse', '--short=12', 'HEAD']) + dirty;
  } catch {
    // No git or no repository. The caller should still be able to print the seed.
    return 'unknown';
  }
}

function git(directory: string, words: readonly string[]): string {
  return execFileSync('git', [...words], {
    cwd: directory,
    encoding: 'utf8',
    stdio: 'pipe',
  }).trim();
}

/** Formats a one-line progress summary of a seed search. */
class Progress {
  #runs = 0;
  #stats: RunStats = noStats;
  readonly #startMs: number;

  constructor(startMs: number) {
    this.#startMs = startMs;
  }

  get runs(): number {
    return this.#runs;
  }

  add(stats: RunStats): void {
    this.#runs += 1;
    this.#stats = addStats(this.#stats, stats);
  }

  line(nowMs: number): string {
    const { virtualMs, calls, unknown, staleResponses, undecided, faults } = this.#stats;
    const wallMs = Math.max(1, nowMs - this.#startMs);
    const perSecond = (this.#runs * 1000) / wallMs;
    const byKind = [...faults].sort(([one], [other]) => (one < other ? -1 : 1));
    const injected = byKind.reduce((sum, [, count]) => sum + count, 0);
    return [
      `${(wallMs / 1000).toFixed(0)} s`,
      `${this.#runs} runs, ${perSecond.toFixed(1)}/s`,
      `${(virtualMs / 3_600_000).toFixed(2)} h simulated, ${(virtualMs / wallMs).toFixed(0)}×`,
      `${calls} calls, ${unknown} unknown, ${undecided} undecided${describeSharding(this.#stats)}`,
      `${staleResponses} stale responses discarded`,
      `${injected} faults: ${byKind.map(([kind, count]) => `${kind} ${count}`).join(' ')}`,
    ].join(' · ');
  }
}

try {
  process.exitCode = await dispatch(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`sim: ${error.message} (see --help)`);
  process.exitCode = 2;
}
