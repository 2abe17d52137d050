/**
 * `npm run bench -- engine --pauses`: measures the longest event loop stalls that a large store
 * causes, under steady load and while writing and restoring a snapshot.
 */
import { PerformanceObserver } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { createRestorer, type StateMachine } from '@cashe/store';
import { table } from '../common/table.js';
import { Stopwatch } from './stopwatch.js';
import { CasheSubject } from './subjects.js';

const FILL_BATCH = 1_000;
const OPS_PER_MS = 50;
const LOAD_MS = 20_000;
/** Maximum ops per loop iteration. Any backlog carries over to the next iteration. */
const TURN_OPS_MAX = 1_000;
const CHUNK_BYTES = 256 * 1024;

/** `random` returns a random key number. */
export async function measurePauses(keys: number, random: () => number): Promise<string> {
  const subject = new CasheSubject(keys);
  const filling = new Stopwatch();
  for (let first = 0; first < keys; first += FILL_BATCH) {
    const batch = Array.from({ length: FILL_BATCH }, (_, at) => first + at);
    filling.time(subject.sets(batch));
  }
  const gc = watchGc();
  const turns = new Stopwatch();
  await load(subject, random, turns);
  const gcMs = await gc.longestMs();
  const [scans, steps] = [new Stopwatch(), new Stopwatch()];
  const restoreMs = restoreCopy(subject.machine, scans, steps);
  return table([
    ['longest of', 'ms'],
    [`entries of ${FILL_BATCH} new keys`, filling.longestMs.toFixed(1)],
    [`turns at ${OPS_PER_MS * 1_000} ops/s, half sets, half gets`, turns.longestMs.toFixed(1)],
    ['GC pauses during the load', gcMs.toFixed(1)],
    ['snapshot chunks', scans.longestMs.toFixed(1)],
    ['steps of its restore', steps.longestMs.toFixed(1)],
    ['', ''],
    ['the whole restore, s', (restoreMs / 1_000).toFixed(1)],
  ]);
}

/**
 * Runs a fixed-rate load. Each iteration executes the ops that have come due since the last one.
 */
async function load(subject: CasheSubject, random: () => number, turns: Stopwatch): Promise<void> {
  const startMs = performance.now();
  for (let done = 0; done < LOAD_MS * OPS_PER_MS; ) {
    await sleep(1);
    const due = Math.trunc((performance.now() - startMs) * OPS_PER_MS) - done;
    const half = Math.trunc(Math.min(due, TURN_OPS_MAX) / 2);
    if (half === 0) continue;
    const sets = subject.sets(Array.from({ length: half }, random));
    const gets = subject.gets(Array.from({ length: half }, random));
    turns.time(() => {
      sets();
      gets();
    });
    done += 2 * half;
  }
}

function watchGc(): { longestMs(): Promise<number> } {
  let longestMs = 0;
  const observer = new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) longestMs = Math.max(longestMs, duration);
  });
  observer.observe({ entryTypes: ['gc'] });
  return {
    async longestMs() {
      await sleep(1); // Let the event loop deliver pending GC entries.
      observer.disconnect();
      return longestMs;
    },
  };
}

/** Writes a snapshot chunk by chunk, restores it, and returns the restore's CPU time in ms. */
function restoreCopy(machine: StateMachine, scans: Stopwatch, steps: Stopwatch): number {
  const restorer = createRestorer();
  let cpuNs = 0;
  machine.beginSnapshot();
  for (let chunk = scanned(machine, scans); chunk !== undefined; chunk = scanned(machine, scans)) {
    restorer.push(chunk);
    for (let isDone = false; !isDone; ) {
      steps.time(() => {
        isDone = restorer.step();
      });
      cpuNs += steps.take();
    }
  }
  restorer.finish(machine.appliedIndex);
  return cpuNs / 1_000_000;
}

function scanned(machine: StateMachine, scans: Stopwatch): Uint8Array | undefined {
  let chunk: Uint8Array | undefined;
  scans.time(() => {
    chunk = machine.scanSnapshot(CHUNK_BYTES);
  });
  return chunk;
}
