/** Loads the store and the commands only when they are needed, which most runs never do. */
import type { DryRun } from './dry-run.js';

export async function openDryRun(valueBytesMax?: number): Promise<DryRun> {
  return new (await import('./dry-run.js')).DryRun(valueBytesMax);
}
