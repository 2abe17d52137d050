/**
 * Node 24 lets the room for new objects grow to 128 MiB, four times that of Node 20. A node has no
 * use for it, and with so much room the buffers of messages pile up until V8 collects the whole
 * heap for them, several times a second (docs/performance.md, "The collector"). The flag for its
 * size counts only when a process starts, so its growth is stopped instead. It holds for the whole
 * process, so only the command line asks for it.
 */
import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

/** Of both of its halves; it doubles while it has less than three quarters of that. */
export const YOUNG_BYTES_MAX: number = 32 * 1024 * 1024;
/** New objects are collected between two turns once they fill so much of their half. */
const COLLECTED_AT_PERCENT = 30;

export function boundYoungGeneration(nodeVersion: string): void {
  if (!nodeVersion.startsWith('24.')) return;
  if (/semi.space/.test(`${process.execArgv} ${process.env['NODE_OPTIONS']}`)) return;
  setFlagsFromString(`--minor-gc-task-trigger=${COLLECTED_AT_PERCENT}`);
  let mayGrow = true;
  // After each collection, since V8 also shrinks it when there is little to do.
  const look = (): void => {
    const isSmall = youngBytes() < 0.75 * YOUNG_BYTES_MAX;
    if (isSmall !== mayGrow) setFlagsFromString(`--semi-space-growth-factor=${isSmall ? 2 : 1}`);
    mayGrow = isSmall;
  };
  look();
  new PerformanceObserver(look).observe({ entryTypes: ['gc'] });
}

function youngBytes(): number {
  const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
  // Of the half in use: the other one has no memory while there is little to do.
  return space === undefined ? 0 : 2 * (space.space_used_size + space.space_available_size);
}
