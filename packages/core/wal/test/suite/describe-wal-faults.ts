/** Tests that a disk error fails a `Wal` permanently, reaches every caller and is never retried. */

import type { Wal, WalError } from '@cashe/host';
import { describe, expect } from '@jest/globals';
import { append, closeWal, entries, records } from '../support/wal.js';
import type { BenchTest } from './bench-test.js';
import { Faults, FaultyDirectory, type FaultyStep } from './faulty-directory.js';
import { EMPTY_IMAGE } from './medium.js';
import type { WalBench } from './wal-bench.js';
import { observe, SHORT_HISTORY } from './wal-history.js';

interface Failing {
  readonly wal: Wal;
  readonly faults: Faults;
  /** The WAL's contents before the failing append. */
  readonly said: string;
}

const FAILURES: readonly (readonly [FaultyStep, string, string])[] = [
  ['datasync', 'EIO', 'io'],
  ['datasync', 'ENOSPC', 'noSpace'],
  ['write', 'EIO', 'io'],
  ['write', 'ENOSPC', 'noSpace'],
];

const LATER = records(0, { entries: entries(4, 1, 9) });

export function describeWalFaults(it: BenchTest<WalBench>): void {
  describe('a disk error', () => {
    for (const [step, code, kind] of FAILURES) {
      it(`${code} of a ${step} fails the log permanently without a retry`, async (bench) => {
        const { wal, faults, said } = await bootstrapped(bench);
        const isTried = failOnce(faults, step, code);
        faults.tried.length = 0;
        const error = await failedAppend(wal);
        expect(isTried()).toBe(true);
        expect(error).toMatchObject({ kind });
        expect(error.file).toContain(bench.medium.root.path);
        const attempt = step === 'write' ? ['write'] : ['write', 'datasync'];
        expect(faults.tried.map((one) => one.split(' ')[0])).toEqual(attempt);
        expect(wal.status().state).toBe('failed');
        expect(await failedAppend(wal)).toBe(error);
        expect(await failedAppend(wal)).toBe(error);
        expect(await observe(wal)).toBe(said);
        await closeWal(wal);
        expect(faults.tried.length).toBe(attempt.length);
        const again = await bench.open(bench.medium.root, 2);
        expect([3, 4]).toContain(again.groupLog(0)?.lastIndex);
        await closeWal(again);
      });
    }

    it('in any sync of any file fails the log without losing data', async (bench) => {
      const stages = await bench.stagesOf(SHORT_HISTORY);
      for (let nth = 1; ; nth += 1) {
        await bench.medium.load(EMPTY_IMAGE);
        const faults = new Faults();
        let syncs = 0;
        faults.fault = (step) => {
          if (step !== 'datasync' && step !== 'sync') return undefined;
          syncs += 1;
          return syncs === nth ? 'EIO' : undefined;
        };
        const ended = await appendUntilFailed(bench, faults);
        if (syncs < nth) return expect(nth).toBeGreaterThan(8);
        expect(ended.state).toBe('failed');
        const again = await bench.open(bench.medium.root, 2);
        const allowed = stages.slice(ended.done, ended.done + 2).map(({ said }) => said);
        expect(allowed).toContain(await observe(again));
        await closeWal(again);
      }
    });
  });
}

/** Opens a WAL, writes a few steps, and waits for its background work to finish. */
async function bootstrapped(bench: WalBench): Promise<Failing> {
  await bench.medium.load(EMPTY_IMAGE);
  const faults = new Faults();
  const wal = await bench.open(new FaultyDirectory(bench.medium.root, faults), 1);
  for (const step of SHORT_HISTORY.slice(0, 2)) await append(wal, ...step.records);
  await quiet(faults);
  return { wal, faults, said: await observe(wal) };
}

/** Fails only the first attempt. As on Linux, a retry would succeed although the pages are lost. */
function failOnce(faults: Faults, step: FaultyStep, code: string): () => boolean {
  let failed = false;
  faults.fault = (tried) => {
    if (tried !== step || failed) return undefined;
    failed = true;
    return code;
  };
  return () => failed;
}

async function failedAppend(wal: Wal): Promise<WalError> {
  return append(wal, LATER).then(
    () => Promise.reject(new Error('the append was acknowledged')),
    (error: WalError) => error,
  );
}

/**
 * Appends until the first error. Returns the WAL's final state and the number of successful
 * appends.
 */
async function appendUntilFailed(
  bench: WalBench,
  faults: Faults,
): Promise<{ readonly state: string; readonly done: number }> {
  const root = new FaultyDirectory(bench.medium.root, faults);
  const wal = await bench.open(root, 1).catch((_: WalError) => undefined);
  if (wal === undefined) return { state: 'failed', done: 0 };
  let done = 0;
  for (const step of SHORT_HISTORY) {
    const error = await append(wal, ...step.records).catch((failure: WalError) => failure);
    if (error !== undefined) break;
    done += 1;
  }
  // A background sync may fail after the last append.
  await quiet(faults);
  const { state } = wal.status();
  await closeWal(wal);
  return { state, done };
}

/** Waits until the background preallocation of the next segment is idle. */
async function quiet(faults: Faults): Promise<void> {
  for (let idleTurns = 0; idleTurns < 5; idleTurns += 1) {
    await nextTurn();
    if (faults.busy > 0) idleTurns = 0;
  }
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}
