const intervalMs = 10_000;

/**
 * Rate-limits a log callback to once every 10 s, starting with the first call, so that flooding a
 * port does not also flood the log.
 */
export function quietly<Values extends readonly unknown[]>(
  report: (...values: Values) => void,
): (...values: Values) => void {
  let reportedMs = Number.NEGATIVE_INFINITY;
  return (...values) => {
    const nowMs = performance.now();
    if (nowMs - reportedMs < intervalMs) return;
    reportedMs = nowMs;
    report(...values);
  };
}
