/**
 * `npm run bench -- engine`: compares the store, without network, log or disk, with `lru-cache`.
 * Each runs in its own process and is measured in CPU time, including GC threads.
 */
import { execFile } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { runtimeForNode } from '@cashe/server/runtime';
import { parseCommand, runCommand, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { table } from '../common/table.js';
import { measurePauses } from './pauses.js';
import { Stopwatch } from './stopwatch.js';
import { createSubject, type Subject, type SubjectName, subjectNames } from './subjects.js';

const usage = `usage: npm run bench -- engine [options]

Compares sets and gets on the state machine alone with lru-cache (10-byte keys, 64-byte values).

  --keys N      number of keys (default 3000000)
  --rounds N    runs per cache, of which the median is shown (default 3)
  --pauses      measure the longest event loop stalls instead, under load and while restoring`;

const benchFile = join(import.meta.dirname, '..', 'main.js');
const BATCH = 1_000;
const SMALL_CAPACITY = 10_000;
const CALLS = 1_000_000;
const SMALL_CALLS = 10_000_000;
const outputBytesMax = 1024 * 1024;

/** Row labels, in table order. */
const caseNames = {
  newNs: 'set of a new key, ns',
  overwriteNs: 'set of a random key, ns',
  getNs: 'get of a random key, ns',
  smallNs: `set with capacity ${SMALL_CAPACITY}, ns`,
  longestMs: `longest ${BATCH} calls, ms`,
  newBytes: 'memory per key, bytes',
  churnedBytes: 'the same after the overwrites, bytes',
} as const;
type Measurements = Record<keyof typeof caseNames, number>;

async function run(args: readonly string[]): Promise<number> {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      keys: { ...text, default: '3000000' },
      rounds: { ...text, default: '3' },
      subject: text,
      pauses: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  const keys = wholeNumber('keys', values.keys, BATCH, 100_000_000);
  const rounds = wholeNumber('rounds', values.rounds, 1, 100);
  const subject = subjectNames.find((name) => name === values.subject);
  if (values.help) process.stdout.write(`${usage}\n`);
  else if (subject === undefined) {
    process.stdout.write(`${machineText(describeMachine(tmpdir()))}\n${keys} keys\n\n`);
    if (values.pauses) process.stdout.write(await apart('cashe', keys, '--pauses'));
    else await compare(keys, rounds);
  } else if (values.pauses) {
    process.stdout.write(`${await measurePauses(keys, randomBelow(keys))}\n`);
  } else process.stdout.write(JSON.stringify(measure(subject, keys)));
  return 0;
}

async function compare(keys: number, rounds: number): Promise<void> {
  const found = new Map<SubjectName, Measurements[]>(subjectNames.map((name) => [name, []]));
  for (let round = 0; round < rounds; round++) {
    for (const name of subjectNames) found.get(name)?.push(JSON.parse(await apart(name, keys)));
  }
  const rows = (Object.keys(caseNames) as (keyof Measurements)[]).map((one) => {
    const [ours = 0, theirs = 0] = subjectNames.map((name) => {
      return median((found.get(name) ?? []).map((results) => results[one]));
    });
    return [caseNames[one], ours.toFixed(1), theirs.toFixed(1), (theirs / ours).toFixed(2)];
  });
  process.stdout.write(`${table([['', ...subjectNames, 'ratio'], ...rows])}\n`);
}

/**
 * Runs a measurement in a child process and returns its output. Cashe's store runs with the same
 * Node.js flags as a real server.
 */
async function apart(name: SubjectName, keys: number, ...more: string[]): Promise<string> {
  const usual = { execArgv: ['--max-old-space-size=8192'], env: process.env };
  const { env, execArgv } = name === 'cashe' ? runtimeForNode() : usual;
  const args = [benchFile, 'engine', `--subject=${name}`, `--keys=${keys}`, ...more];
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [...execArgv, '--expose-gc', ...args],
    { env, maxBuffer: outputBytesMax },
  );
  return stdout;
}

function measure(name: SubjectName, keys: number): Measurements {
  warmUp(name);
  const before = memoryBytes();
  const subject = createSubject(name, keys);
  const stopwatch = new Stopwatch();
  const sets = (first: number, pick: (at: number) => number): void => {
    stopwatch.time(subject.sets(Array.from({ length: BATCH }, (_, at) => pick(first + at))));
  };
  for (let at = 0; at < keys; at += BATCH) sets(at, (key) => key);
  const newNs = stopwatch.take() / BATCH;
  const newBytes = (memoryBytes() - before) / keys;
  const random = randomBelow(keys);
  for (let at = 0; at < CALLS; at += BATCH) sets(at, random);
  const overwriteNs = stopwatch.take() / BATCH;
  const churnedBytes = (memoryBytes() - before) / keys;
  const getNs = getRandom(subject, random, stopwatch);
  const smallNs = setsInto(createSubject(name, SMALL_CAPACITY), SMALL_CALLS, stopwatch);
  const { longestMs } = stopwatch;
  return { newNs, overwriteNs, getNs, smallNs, longestMs, newBytes, churnedBytes };
}

function getRandom(subject: Subject, random: () => number, stopwatch: Stopwatch): number {
  for (let at = 0; at < CALLS; at += BATCH) {
    const gets = subject.gets(Array.from({ length: BATCH }, random));
    let found = 0;
    stopwatch.time(() => {
      found = gets();
    });
    if (found !== BATCH) throw new Error(`${BATCH - found} keys are missing`);
  }
  return stopwatch.take() / BATCH;
}

function setsInto(subject: Subject, calls: number, stopwatch: Stopwatch): number {
  for (let first = 0; first < calls; first += BATCH) {
    stopwatch.time(subject.sets(Array.from({ length: BATCH }, (_, at) => first + at)));
  }
  return stopwatch.take() / BATCH;
}

/** Gets JIT compilation done before the measurement. */
function warmUp(name: SubjectName): void {
  const subject = createSubject(name, SMALL_CAPACITY);
  const stopwatch = new Stopwatch();
  setsInto(subject, SMALL_CAPACITY, stopwatch);
  for (let round = 0; round < 10; round++) {
    setsInto(subject, SMALL_CAPACITY, stopwatch);
    stopwatch.time(subject.gets(Array.from({ length: BATCH }, (_, at) => at)));
  }
}

/** Resident memory after a full GC. */
function memoryBytes(): number {
  globalThis.gc?.();
  globalThis.gc?.();
  return process.memoryUsage.rss();
}

/** A deterministic xorshift generator of integers below `end`. */
function randomBelow(end: number): () => number {
  let state = 12_345;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % end;
  };
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('engine', usage, () => run(args));
}
