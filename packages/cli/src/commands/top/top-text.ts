/** Lays out the cluster overview for a terminal of a given size. */

import { printable } from '@cashe/codec';
import { sizeText } from '@cashe/codec/units';
import type { ActivityPoint, GetOverviewResponse, NodeOverview } from '@cashe/proto';
import { table } from '../../io/table.js';
import type { TopView } from './top-command.js';
import { count, listsOf, type TopList, totalOf } from './top-lists.js';

interface Size {
  readonly columns: number;
  readonly rows: number;
}

const BARS = '▁▂▃▄▅▆▇█';
/** The width of a measurement's name and value, which its sparkline follows. */
const MEASUREMENT_COLUMNS = 34;
const VIEW_KEYS = '[a]ll  [k]eys  [c]lients  [p]refixes  [s]low  [q]uit';
const NODE_MEASURES = ['LAG', 'OPS/S', 'DATA', 'PROCESS', 'SYNC', 'DISK FREE', 'CERT'];
const NODE_HEAD = ['NODE', 'STATUS', 'ROLE', ...NODE_MEASURES, 'ADDRESS'];
const DAY_MS = 86_400_000;

/**
 * Returns lines that fit the size and have no control characters. If `overview` is a string, it is
 * shown as an error message.
 */
export function topLines(
  overview: GetOverviewResponse | string,
  size: Size,
  view: TopView = 'all',
): string[] {
  const lines =
    typeof overview === 'string' ? [`! ${overview}`] : overviewLines(overview, size, view);
  return lines.slice(0, size.rows).map((line) => {
    const characters = [...printable(line)];
    if (characters.length <= size.columns) return characters.join('');
    return `${characters.slice(0, size.columns - 1).join('')}…`;
  });
}

function overviewLines(overview: GetOverviewResponse, size: Size, view: TopView): string[] {
  const { nodes, shards, problems, moves } = overview;
  const notices = nodes.flatMap(({ resources }) => resources?.notices ?? []);
  const title = [
    `cashe top  ${new Date(overview.timeMs).toLocaleTimeString('en-GB')}`,
    counted(nodes.length, 'node'),
    counted(shards.filter(({ slots }) => slots > 0).length, 'shard'),
    ...(overview.keyCountsHidden ? [] : [counted(totalOf(overview, 'entries'), 'key')]),
    ...(problems.length > 0 ? [counted(problems.length, 'problem')] : []),
    ...(notices.length > 0 ? [counted(notices.length, 'notice')] : []),
    ...(problems.length + notices.length === 0 ? ['healthy'] : []),
  ];
  const head = [
    title.join('  '),
    ...[...problems, ...notices].map((error) => `! ${error}`),
    ...moves.map((move) => `moving: ${move}`),
    Number.isFinite(size.rows) ? VIEW_KEYS : '',
  ];
  if (view === 'all') {
    const rows = nodes.map((node) => nodeRow(node, overview));
    const charts = measurements(overview, size.columns - MEASUREMENT_COLUMNS);
    head.push(...charts, '', ...tableLines(NODE_HEAD, rows), '');
  }
  return [...head, ...listLines(listsOf(overview, view), size.rows - head.length)];
}

/** Shortens the longest lists until all fit, with an empty line between them. */
function listLines(lists: readonly TopList[], linesMax: number): string[] {
  const counts = lists.map(({ rows }) => rows.length);
  const lineCount = (): number => counts.reduce((sum, rows) => sum + rows + 2, -1);
  while (lineCount() > linesMax && Math.max(...counts) > 1) {
    counts[counts.indexOf(Math.max(...counts))]! -= 1;
  }
  return lists
    .flatMap(({ empty, head, rows }, at) => [
      '',
      ...(rows.length === 0 ? [empty] : tableLines(head, rows.slice(0, counts[at]))),
    ])
    .slice(1);
}

function measurements(overview: GetOverviewResponse, width: number): string[] {
  const { bytesMax, history, keyCountsHidden } = overview;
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
      ({ bytes }) => (keyCountsHidden ? Number.NaN : bytes),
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

function nodeRow(node: NodeOverview, overview: GetOverviewResponse): string[] {
  const { keyCountsHidden, shards, timeMs } = overview;
  const unknown = NODE_MEASURES.map(() => '');
  const { nodeId, clientAddress, leads } = node;
  if (!node.reachable) return [nodeId, 'unreachable', '', ...unknown, clientAddress];
  let status = node.ready ? 'ready' : 'not ready';
  if (node.ready && node.cordoned) status = 'cordoned';
  if (node.leaving) status = 'draining';
  let role = node.voter ? 'follower' : 'learner';
  if (leads.length > 0) role = shards.length === 1 ? 'leader' : `leads ${leads.length}`;
  const load = [count(node.lagEntries), count(node.opsPerSecond)];
  const memory = [keyCountsHidden ? '-' : sizeText(node.bytes), sizeText(node.residentBytes)];
  const { certificateExpiryMs: expiryMs, diskFreeBytes, syncUs } = node.resources ?? {};
  const resources = [
    syncUs === undefined ? '-' : `${(syncUs / 1000).toFixed(1)} ms`,
    diskFreeBytes === undefined ? '-' : sizeText(diskFreeBytes),
    expiryMs === undefined ? '-' : `${Math.floor((expiryMs - timeMs) / DAY_MS)} d`,
  ];
  return [nodeId, status, role, ...load, ...memory, ...resources, clientAddress];
}

/** Cells are escaped first, so that a line feed in one cannot start a line of its own. */
function tableLines(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const escaped = rows.map((row) => row.map((cell) => printable(cell)));
  return table(head, escaped).trimEnd().split('\n');
}

function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}
