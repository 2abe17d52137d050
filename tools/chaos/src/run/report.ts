/** Formats the report of a chaos run. */

import type { Counts } from '../check/recorder.js';
import { calm, type StepDone } from '../faults/faults.js';
import type { JoinsResult } from '../joins/joins-run.js';
import type { MovesResult } from '../moves/moves-run.js';
import type { SteadyResult } from '../steady/steady-load.js';
import type { ChaosResult, ClusterResult, FaultResult } from './results.js';

export function describeStep({ name, what, fromMs, healedMs, servedMs }: StepDone): string {
  const at = (fromMs / 1_000).toFixed(1).padStart(6);
  return `${at} s  ${name}: ${what.join('; ')} (${healedMs - fromMs} + ${servedMs - healedMs} ms)`;
}

export function describeRun({ seed, dir, joins, moves, cluster, outcome }: ChaosResult): string {
  const lines = [
    ...(joins === undefined ? [] : describeJoins(joins)),
    ...(moves === undefined ? [] : describeMoves(moves)),
    ...(cluster === undefined ? [] : describeCluster(cluster)),
    ...outcome.violations.map((text) => `VIOLATION ${text}\n`),
    ...(outcome.unchecked.length > 0 ? [`inconclusive keys: ${outcome.unchecked.join(', ')}`] : []),
    `${outcome.kind}: seed ${seed}, files in ${dir}`,
  ];
  return lines.join('\n');
}

function describeJoins({ keys, joinedMs, ops, longestMs }: JoinsResult): string[] {
  const gaps = [...longestMs].map(([name, ms]) => `${Math.round(ms)} ms during ${name}`);
  return [
    `two nodes joined ${keys} keys and voted after ${(joinedMs / 1_000).toFixed(1)} s; ${ops} ops`,
    `no write for ${gaps.join(', ')} at most`,
    '',
  ];
}

function describeMoves({ keys, ops, phases }: MovesResult): string[] {
  const rows = phases.map(({ name, lastedMs, ops: responded, p99Ms, noWriteMs }) => {
    return [name, ...[lastedMs, responded, p99Ms, noWriteMs].map(cellText)];
  });
  return [
    `a cluster with ${keys} keys in several groups grew and shrank; ${ops} ops`,
    ...inColumns([['', 'lasted ms', 'ops', 'p99 ms', 'no write ms'], ...rows]),
    '',
  ];
}

function describeCluster({ faults, steady, greedy }: ClusterResult): string[] {
  const rejections = Object.entries(greedy?.rejections ?? {}).map(
    ([why, count]) => `${why} ${count}`,
  );
  return [
    ...(faults === undefined ? [] : describeFaults(faults)),
    ...(steady === undefined ? [] : describeSteady(steady)),
    ...(greedy === undefined
      ? []
      : [
          `the greedy client held ${greedy.streams} streams and ${greedy.calls} calls, ` +
            `opened ${greedy.sessions} sessions, left ${greedy.rejectedOps} rejected ops; ` +
            `rejections: ${rejections.join(', ')}`,
          '',
        ]),
  ];
}

function describeFaults(results: FaultResult): string[] {
  const { loadMs, ops, keys, counts, redisOps } = results;
  const rate = Math.round((ops * 1_000) / loadMs);
  return [
    `${ops} ops on ${keys} keys in ${(loadMs / 1_000).toFixed(1)} s, ${rate} ops/s`,
    `${redisOps} successful calls on counters and queues through the Redis port`,
    `reads:  ${outcomes(counts.reads)}`,
    `writes: ${outcomes(counts.writes)}`,
    `failures by code: ${[...counts.codes].map(([code, count]) => `${code} ${count}`).join(', ')}`,
    '',
    ...faultTable(results),
    `no write for ${Math.round(results.longestMs.get(calm) ?? 0)} ms at most without a fault`,
    '',
  ];
}

function describeSteady(results: SteadyResult): string[] {
  const { seconds, ops, newClients, slowestMs, growth } = results;
  const { elections, evictions, expiries } = results;
  const rows = growth.map(({ node, resource, first, last, grew }) => [
    `${node} ${resource}`,
    first.toFixed(1),
    last.toFixed(1),
    grew ? 'grew' : '',
  ]);
  return [
    `steady load: ${ops} ops and ${newClients} new clients in ${Math.round(seconds)} s, ` +
      `slowest ${slowestMs} ms; ${elections} elections, ` +
      `${evictions} evictions, ${expiries} expiries`,
    ...inColumns([['median of a third', 'first', 'last', ''], ...rows]),
    '',
  ];
}

function outcomes(counts: Counts['reads']): string {
  return `${counts.ok} succeeded, ${counts.notCommitted} failed, ${counts.unknown} unknown`;
}

/** One row per fault kind. Simultaneous pairs of faults are grouped in a row of their own. */
function faultTable({ steps, longestMs }: FaultResult): string[] {
  const names = [...new Set(steps.map(({ name }) => (name.includes('+') ? 'two at once' : name)))];
  const rows = names.sort().map((name) => {
    const isOfName = (one: string): boolean =>
      name === 'two at once' ? one.includes('+') : one === name;
    const done = steps.filter((step) => isOfName(step.name));
    const gaps = [...longestMs].filter(([one]) => isOfName(one)).map(([, ms]) => ms);
    const lasted = done.map(({ fromMs, healedMs }) => healedMs - fromMs);
    const recovered = done.map(({ healedMs, servedMs }) => servedMs - healedMs);
    return [name, done.length, Math.max(...lasted), Math.max(0, ...gaps), Math.max(...recovered)];
  });
  const head = ['fault', 'times', 'longest ms', 'no write ms', 'serves after ms'];
  return inColumns([head, ...rows.map((row) => row.map(cellText))]);
}

function cellText(cell: string | number): string {
  return typeof cell === 'number' ? String(Math.round(cell)) : cell;
}

function inColumns(rows: readonly (readonly string[])[]): string[] {
  const first = Math.max(...rows.map(([name = '']) => name.length));
  return rows.map(([name = '', ...cells]) =>
    [name.padEnd(first), ...cells.map((cell) => cell.padStart(16))].join('').trimEnd(),
  );
}
