/** Tells the operator when the main thread limits a node whose machine has cores to spare. */
import { availableParallelism, cpus } from 'node:os';
import type { Logger } from '@cashe/host';

export const SATURATION_SAMPLE_MS = 15_000;
const BUSY_PART_MIN = 0.9;
const IDLE_CORES_MIN = 1.5;
const REPEAT_MS = 3_600_000;

/** All times are cumulative. */
interface CpuTimes {
  nowMs(): number;
  mainBusyMs(): number;
  /** The idle time of all the machine's cores. Reading it is slow on a large machine. */
  machineIdleMs(): number;
  processMs(): number;
  /** The cores that this process may use. */
  cores(): number;
}

const ownTimes: CpuTimes = {
  nowMs: () => performance.now(),
  mainBusyMs: () => performance.eventLoopUtilization().active,
  machineIdleMs: () => cpus().reduce((sum, { times }) => sum + times.idle, 0),
  processMs: () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  cores: availableParallelism,
};

/** Returns a function to call every SATURATION_SAMPLE_MS. It warns after two busy periods. */
export function saturationCheck(
  log: Logger,
  ioThreads: number,
  times: CpuTimes = ownTimes,
): () => void {
  let [lastMs, lastBusyMs] = [times.nowMs(), times.mainBusyMs()];
  /** Set if the last period was busy. */
  let usage: { readonly idleMs: number; readonly processMs: number } | undefined;
  let quietUntilMs = 0;
  return () => {
    const [nowMs, busyMs, before] = [times.nowMs(), times.mainBusyMs(), usage];
    const periodMs = nowMs - lastMs;
    const isDue = busyMs - lastBusyMs >= periodMs * BUSY_PART_MIN && nowMs >= quietUntilMs;
    [lastMs, lastBusyMs] = [nowMs, busyMs];
    usage = isDue ? { idleMs: times.machineIdleMs(), processMs: times.processMs() } : undefined;
    if (usage === undefined || before === undefined) return;
    const allowedCores = times.cores() - (usage.processMs - before.processMs) / periodMs;
    const idleCores = Math.min(allowedCores, (usage.idleMs - before.idleMs) / periodMs);
    if (idleCores < IDLE_CORES_MIN) return;
    quietUntilMs = nowMs + REPEAT_MS;
    const advice = ioThreads === 0 ? 'set --io-threads' : 'add nodes and shards';
    log.warn(`the main thread is saturated while other cores are idle: ${advice}`, {
      idleCores: Math.round(idleCores),
      ioThreads,
    });
  };
}
