/** Takes CPU profiles of the client and the leader during one benchmark run. */
import { mkdirSync, writeFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { join } from 'node:path';
import { markdownTable } from '../common/table.js';
import type { Trial } from './trial.js';

/** The profiler samples once per millisecond, so a shorter run has too few samples. */
const profileSecondsMin = 3;
const summaryRows = 20;

interface Profiled extends Omit<Trial, 'run' | 'client'> {
  readonly client?: { inspect(method: string): Promise<unknown> };
  run(seconds: number): Promise<unknown>;
}

/** Writes the profiles to `dir` and returns their summaries. Skips third-party servers. */
export async function profile(trial: Profiled, runSeconds: number, dir: string): Promise<string[]> {
  if (!('leader' in trial.servers)) return [];
  const seconds = Math.max(runSeconds, profileSecondsMin);
  await trial.prepare?.(seconds);
  const processes = Object.entries({ client: trial.client, leader: await trial.servers.leader() });
  for (const [, target] of processes) {
    await target?.inspect('Profiler.enable');
    await target?.inspect('Profiler.start');
  }
  await trial.run(seconds);
  const results = await Promise.all(
    processes.map(async ([, one]) => one?.inspect('Profiler.stop')),
  );
  mkdirSync(dir, { recursive: true });
  return processes.flatMap(([role], index) => {
    const result = results[index] as Profiler.StopReturnType | undefined;
    if (result === undefined) return [];
    const name = `${trial.caseName} ${trial.system} ${role}`.toLowerCase().replace(/\W+/g, '-');
    const file = join(dir, `${name}.cpuprofile`);
    writeFileSync(file, JSON.stringify(result.profile));
    return [`${file}\n\n${profileSummary(result.profile)}`];
  });
}

/** Includes a package's group, so that a package has the same name in every checkout. */
const beforePackageName = /^.*\/(packages(\/[^/]+(?=\/[^/]+\/dist\/))?|tools|node_modules)\//;

/** Lists the folders and the functions with the most self time, as shares of the non-idle time. */
function profileSummary({ nodes }: Pick<Profiler.Profile, 'nodes'>): string {
  const busy = nodes.filter(({ callFrame }) => callFrame.functionName !== '(idle)');
  const total = busy.reduce((sum, { hitCount = 0 }) => sum + hitCount, 0);
  const top = (nameOf: (file: string, functionName: string) => string): string[][] => {
    const hits = new Map<string, number>();
    for (const { callFrame, hitCount = 0 } of busy) {
      const file = callFrame.url.replace(beforePackageName, '');
      const name = nameOf(file.replace('/dist/', '/'), callFrame.functionName || '(anonymous)');
      if (hitCount > 0) hits.set(name, (hits.get(name) ?? 0) + hitCount);
    }
    const sorted = [...hits].toSorted((a, b) => b[1] - a[1]).slice(0, summaryRows);
    return sorted.map(([name, count]) => [name, ((100 * count) / total).toFixed(1)]);
  };
  const folders = top((file, name) => (file === '' ? name : file.replace(/\/[^/]*$/, '')));
  const functions = top((file, name) => `${name} ${file.split('/').at(-1)}`.trim());
  const rows = functions.map((row, index) => [...(folders[index] ?? ['', '']), ...row]);
  return markdownTable([['Folder', '%', 'Function', '%'], ...rows]);
}
