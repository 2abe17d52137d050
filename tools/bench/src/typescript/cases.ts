/** The cases of `npm run bench -- typescript`. */
import { GROUP_JOBS, type GroupJob } from './calls.js';

type KeyJob = 'set' | 'get' | 'scan' | 'lock' | 'watch';

export interface Case {
  readonly name: string;
  readonly job: KeyJob | GroupJob;
  readonly callers: number;
  readonly valueBytes: number;
  /** The entries of a scan, or the keys or elements of one call. */
  readonly size: number;
  readonly hasEtcd: boolean;
  /** Each caller makes one call in a new process, whose peak memory is the result. */
  readonly isBurst: boolean;
}

const usual = { valueBytes: 64, size: 1, hasEtcd: true, isBurst: false };
const TRANSACTION_STEPS = 100;

function keyCases(job: KeyJob, label: string, widths: number[], shape: Partial<Case> = {}): Case[] {
  return widths.map((callers) => ({
    ...usual,
    name: `${label}-${callers}`,
    job,
    callers,
    ...shape,
  }));
}

function groupCases(job: GroupJob): Case[] {
  const shared = { ...usual, job, hasEtcd: false };
  const size = job === 'transaction' ? TRANSACTION_STEPS : 1_000;
  return [
    { ...shared, name: `${job}-small`, size: 2, callers: 16 },
    { ...shared, name: `${job}-large`, size, callers: 4 },
  ];
}

export const CASES: readonly Case[] = [
  ...keyCases('watch', 'watch', [1, 16]),
  ...keyCases('set', 'set-64b', [1, 16, 256]),
  ...keyCases('get', 'get-64b', [1, 16, 256]),
  ...keyCases('scan', 'scan', [1], { size: 1_000 }),
  ...keyCases('lock', 'lock', [1, 16]),
  ...keyCases('set', 'set-1mb', [16], { valueBytes: 1e6 }),
  ...keyCases('get', 'get-1mb', [1, 16], { valueBytes: 1e6 }),
  ...GROUP_JOBS.flatMap(groupCases),
  ...keyCases('get', 'memory-get', [100_000], { isBurst: true }),
  ...keyCases('set', 'memory-set', [100_000], { isBurst: true, hasEtcd: false }),
];
