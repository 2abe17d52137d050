/** Lays out the cluster overview for a terminal of a given size. */

import { printable } from '@cashe/codec';
import type { ActivityPoint, GetOverviewResponse, KeyName, NodeOverview } from '@cashe/proto';
import { sizeText } from '../../io/size-text.js';
import { table } from '../../io/table.js';

interface Size {
  readonly columns: number;
  readonly rows: number;
}

const BARS = '▁▂▃▄▅▆▇█';
/** The width of a measurement's name and value, which its sparkline follows. */
const MEASUREMENT_COLUMNS = 34;

/**
 * Returns lines that fit the size and have no control characters. If `overview` is a string, it is
 * shown as an error message.
 */
export function topLines(overview: GetOverviewResponse | string, size: Size): string[] {
  const lines = typeof overview === 'string' ? [`! ${overview}`] : overviewLines(overview, size);
  return lines.slice(0, size.rows).map((line) => {
    const characters = [...printable(line)];
    if (characters.length <= size.columns) return characters.join('');
    return `${characters.slice(0, size.columns - 1).join('')}…`;
  });
}

function overviewLines(overview: GetOverviewResponse, size: Size): string[] {
  const { nodes, shards, problems, moves, samples } = overview;
  const title = [
    `cashe top  ${new Date(overview.timeMs).toLocaleTimeString('en-GB')}`,
    counted(nodes.length, 'node'),
    counted(shards.filter(({ slots }) => slots > 0).length, 'shard'),
    counted(
      shards.reduce((total, { entries }) => total + entries, 0),
      'key',
    ),
    problems.length === 0 ? 'healthy' : counted(problems.length, 'problem'),
  ];
  const head = [
    title.join('  '),
    ...problems.map((error) => `! ${error}`),
    ...moves.map((move) => `moving: ${move}`),
    '',
    ...measurements(overview, size.columns - MEASUREMENT_COLUMNS),
    '',
    ...tableLines(
      ['NODE', 'STATUS', 'ROLE', 'LAG', 'OPS/S', 'DATA', 'PROCESS', 'ADDRESS'],
      nodes.map((node) => nodeRow(node, shards.length)),
    ),
  ];
  const hot = (samples?.hotKeys ?? []).map(({ key, readsPerMinute, writesPerMinute }) => [
    count(readsPerMinute / 60),
    count(writesPerMinute / 60),
    keyText(key),
  ]);
  if (hot.length === 0) return [...head, '', 'No key that you may read was used recently.'];
  return [...head, '', ...tableLines(['READS/S', 'WRITES/S', 'HOTTEST KEYS'], hot)];
}

function measurements({ history, bytesMax }: GetOverviewResponse, width: number): string[] {
  const line = (
    name: string,
    value: (point: ActivityPoint) => number,
    text: (value: number) => string,
    limit = 0,
  ): string => {
    const values = history.map(value);
    const last = values.at(-1) ?? Number.NaN;
    const shown = `${name.padEnd(12)}${Number.isNaN(last) ? '-' : text(last)}`;
    return (
      shown.padEnd(MEASUREMENT_COLUMNS) + (width > 0 ? sparkline(values.slice(-width), limit) : '')
    );
  };
  const perSecond = (value: number): string => `${count(value)}/s`;
  const ms = (us: number): string => `${(us / 1000).toFixed(2)} ms`;
  return [
    line('reads', ({ reads }) => reads, perSecond),
    line('writes', ({ writes }) => writes, perSecond),
    line('median', ({ latencyP50Us }) => latencyP50Us || Number.NaN, ms),
    line('p99', ({ latencyP99Us }) => latencyP99Us || Number.NaN, ms),
    line(
      'hit rate',
      ({ hits, misses }) => hits / (hits + misses),
      (share) => `${(100 * share).toFixed(1)}%`,
    ),
    line(
      'memory',
      ({ bytes }) => bytes,
      (bytes) => `${sizeText(bytes)} of ${sizeText(bytesMax)}`,
      bytesMax,
    ),
    line('evictions', ({ evictions }) => evictions, perSecond),
  ];
}

/** Draws one bar per value, scaled to the limit or else the highest. NaN is drawn as a space. */
function sparkline(values: readonly number[], limit: number): string {
  const highest = Math.max(limit, ...values.map((value) => value || 0)) || 1;
  return values.map((value) => BARS[Math.round((value / highest) * 7)] ?? ' ').join('');
}

function nodeRow(node: NodeOverview, groupCount: number): string[] {
  const { nodeId, clientAddress, leads } = node;
  if (!node.reachable) return [nodeId, 'unreachable', '', '', '', '', '', clientAddress];
  let status = node.ready ? 'ready' : 'not ready';
  if (node.ready && node.cordoned) status = 'cordoned';
  if (node.leaving) status = 'draining';
  let role = node.voter ? 'follower' : 'learner';
  if (leads.length > 0) role = groupCount === 1 ? 'leader' : `leads ${leads.length}`;
  if (node.outdated) return [nodeId, 'older release', role, '', '', '', '', clientAddress];
  const load = [count(node.lagEntries), count(node.opsPerSecond)];
  const memory = [sizeText(node.bytes), sizeText(node.residentBytes)];
  return [nodeId, status, role, ...load, ...memory, clientAddress];
}

/** Cells are escaped first, so that a line feed in one cannot start a line of its own. */
function tableLines(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const escaped = rows.map((row) => row.map((cell) => printable(cell)));
  return table(head, escaped).trimEnd().split('\n');
}

function keyText(key: KeyName | undefined): string {
  return key?.database ? `${key.name} (database ${key.database})` : (key?.name ?? '');
}

function count(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}
