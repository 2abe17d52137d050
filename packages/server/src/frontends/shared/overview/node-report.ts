/** One node's part of the cluster overview, as a given caller may see it. */
import { type Bytes, databaseOfStored, keyOfStored, type Origin, textOfBinary } from '@cashe/codec';
import type { Calls } from '@cashe/host';
import type { GetOverviewRequest, KeyName, NodeReport } from '@cashe/proto';
import type { Activity } from '../../../telemetry/activity/activity.js';
import { healthMessage } from '../../../wire/cluster-views.js';

export interface ReportSources {
  readonly calls: Calls;
  readonly activity: Activity;
  readonly version: string;
  /** Returns a check of the caller's read permission that leaves no audit record. */
  readableBy(origin: Origin): (key: Bytes) => boolean;
}

/** Maximum length of the lists of hot keys, largest keys and slow requests. */
export const LISTED_MAX = 20;

export function nodeReport(
  sources: ReportSources,
  origin: Origin,
  request: GetOverviewRequest,
): NodeReport {
  const { activity, calls, version } = sources;
  const node = calls.status();
  const { groups, nodeId, steps = [], uptimeMs } = node;
  const health = healthMessage(node);
  return {
    version,
    uptimeMs,
    residentBytes: process.memoryUsage.rss(),
    problems: health?.problems ?? [],
    health,
    steps: [...steps],
    evictsCollections: activity.evictionWarning.isActive && node.settings?.eviction === 'lru',
    replicas: groups.map(({ group, raft, stats }) => ({
      group,
      leader: raft.role === 'leader',
      term: raft.currentTerm,
      commitIndex: raft.commitIndex,
      appliedIndex: raft.appliedIndex,
      entries: stats.entries,
      bytes: stats.bytes,
    })),
    history: activity.history.slice(-Math.max(1, request.historySeconds)),
    samples: request.samples ? samplesOf(nodeId, activity, sources.readableBy(origin)) : undefined,
  };
}

function samplesOf(
  nodeId: string,
  activity: Activity,
  mayRead: (key: Bytes) => boolean,
): NodeReport['samples'] {
  const isVisible = ({ key }: { readonly key: Bytes }): boolean => mayRead(keyOfStored(key));
  const largest = activity.largestKeys();
  return {
    hotKeys: activity.hotKeys
      .filter(isVisible)
      .slice(0, LISTED_MAX)
      .map(({ key, readsPerSecond, writesPerSecond }) => ({
        key: nameOf(key),
        readsPerMinute: Math.round(60 * readsPerSecond),
        writesPerMinute: Math.round(60 * writesPerSecond),
      })),
    largestKeys: largest.keys
      .filter(isVisible)
      .slice(0, LISTED_MAX)
      .map(({ key, type, bytes }) => ({ key: nameOf(key), type, bytes })),
    keysExamined: largest.examinedCount,
    pauses: activity.traffic.pauses.all(Date.now()).map((pause) => ({ nodeId, ...pause })),
    slowRequests: activity.traffic.slowBatches
      .all()
      .slice(0, LISTED_MAX)
      .map(({ key, ms, names, opCount, wallMs }) => ({
        timeMs: Math.round(wallMs),
        durationUs: Math.round(ms * 1000),
        commands: [...names],
        ops: opCount,
        key: key !== undefined && isVisible({ key }) ? nameOf(key) : undefined,
      })),
  };
}

function nameOf(stored: Bytes): KeyName {
  const key = keyOfStored(stored);
  const text = textOfBinary(key);
  const hex = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
  return {
    name: text ?? key.replace(/[^ -[\]-~]/g, hex),
    escaped: text === undefined,
    database: databaseOfStored(stored),
  };
}
