/** The child process of hunt.ts: runs consecutive seeds until one fails. */
import { setImmediate } from 'node:timers/promises';
import { runSeed } from '../run/run.js';
import type { SeedReport } from './seed-report.js';

// Exit if the parent is killed, so that no orphan keeps running.
process.once('disconnect', () => process.exit());

for (let seed = Number(process.argv[2]), failed = false; !failed; seed += 1) {
  const result = await runSeed(seed);
  failed = result.kind === 'failed';
  const { user, system } = process.cpuUsage();
  const failure = result.kind === 'failed' ? result.failure.message : undefined;
  const report: SeedReport = { seed, cpuMs: (user + system) / 1000, failure };
  process.send?.(report);
  await setImmediate();
}
process.disconnect();
