/** Judges and prints what the application saw during each event. */
import { grouped, markdownTable } from '@cashe/bench';
import type { Failures, Period } from './application/messages.js';
import type { SoakEvent } from './events.js';

export interface EventResult extends Period {
  readonly event: Pick<SoakEvent, 'title' | 'kind'>;
  /** Unix times. */
  readonly startMs: number;
  readonly endMs: number;
}

const recoveryMsMax = 10_000;
const hitRatioMin = 0.95;

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const countOf = (failures: readonly Failures[]): number => sum(failures.map(({ count }) => count));
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** The time from the end of the event to the last failed call, apart from a backlog's. */
function recoveryMsOf({ failures, endMs }: EventResult): number {
  return Math.max(0, ...failures.map(({ lastMs, isBacklog }) => (isBacklog ? 0 : lastMs - endMs)));
}

/** A client without a deadline cannot shed its backlog, so this time has no limit of its own. */
const drainMsOf = ({ drainedMs, endMs }: EventResult): number => Math.max(0, drainedMs - endMs);
const hitRatioOf = ({ hits, misses }: Period): number =>
  misses === 0 ? 1 : hits / (hits + misses);

/** The rules that an event broke. With `isCi`, a fault may fail any call. */
export function violationsOf(result: EventResult, isCi: boolean): string[] {
  const { event, failures } = result;
  const violations: string[] = [];
  const ofGrpc = failures.filter(({ client }) => client === 'gRPC');
  if (event.kind === 'planned' && failures.length > 0) {
    violations.push(`failed calls: ${grouped(countOf(failures))}`);
  }
  if (hitRatioOf(result) < hitRatioMin) {
    violations.push(`${result.misses} of ${result.hits + result.misses} reads missed a key in use`);
  }
  if (!isCi && event.kind === 'node loss' && ofGrpc.length > 0) {
    violations.push(`failed gRPC calls: ${grouped(countOf(ofGrpc))}`);
  }
  if (!isCi && event.kind !== 'planned' && recoveryMsOf(result) > recoveryMsMax) {
    violations.push(`a call failed ${seconds(recoveryMsOf(result))} after its end`);
  }
  return violations.map((text) => `${event.title}: ${text}`);
}

export function describeEvent(result: EventResult): string {
  const { event, startMs, endMs, calls, failures, p50Ms, p99Ms } = result;
  const head =
    `${new Date(startMs).toISOString()} ${event.title}, ${seconds(endMs - startMs)}: ` +
    `${grouped(countOf(failures))} of ${grouped(calls)} calls failed, ` +
    `median ${grouped(p50Ms)} ms, p99 ${grouped(p99Ms)} ms`;
  const details = failures.map(
    ({ client, count, firstMs, lastMs, example }) =>
      `    ${grouped(count)} from ${seconds(firstMs - startMs)} to ${seconds(lastMs - startMs)}, ` +
      `${client} ${example}`,
  );
  return [head, ...details].join('\n');
}

/** One row per kind of event, with the sums of its calls and the worst of its times. */
export function tableOf(results: readonly EventResult[]): string {
  const rows = [...new Set(results.map(({ event }) => event))].map((event) => {
    const runs = results.filter((result) => result.event === event);
    return [
      event.title,
      String(runs.length),
      grouped(sum(runs.map(({ calls }) => calls))),
      grouped(countOf(runs.flatMap(({ failures }) => failures))),
      `${grouped(Math.max(...runs.map(({ p99Ms }) => p99Ms)))} ms`,
      Math.min(...runs.map(hitRatioOf)).toFixed(3),
      ...[recoveryMsOf, drainMsOf].map((msOf) =>
        event.kind === 'planned' ? '' : seconds(Math.max(...runs.map(msOf))),
      ),
    ];
  });
  const head = ['Event', 'Times', 'Calls', 'Failed', 'p99', 'Hit ratio', 'Recovery', 'Backlog'];
  return markdownTable([head, ...rows]);
}
