/** One node's part of the cluster overview, as a given caller may see it. */

import {
  type Bytes,
  databaseOfStored,
  keyOfStored,
  type OpRejection,
  type Origin,
  textOfBinary,
} from '@cashe/codec';
import type { Calls } from '@cashe/host';
import type { GetOverviewRequest, KeyName, NodeReport } from '@cashe/proto';
import type { Activity } from '../../../telemetry/activity/activity.js';
import { bounded, converted } from '../../../telemetry/activity/key-patterns.js';
import { healthMessage } from '../../../wire/cluster-views.js';
import { clientUses, listedClients } from './client-uses.js';

export interface ReportSources {
  readonly calls: Pick<Calls, 'access' | 'admin' | 'deadlineClockMs' | 'status' | 'topology'>;
  readonly activity: Activity;
  readonly version: string;
  /** Returns a check of the caller's read permission that leaves no audit record. */
  readableBy(origin: Origin): (key: Bytes) => boolean;
  isAdmin(origin: Origin): boolean;
  maySeeAllKeys(origin: Origin): boolean;
  /** Returns an error unless the caller may see the cluster's activity. */
  checkActivityView(origin: Origin): OpRejection | undefined;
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
    resources: node.resources?.(),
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
    samples: request.samples ? samplesOf(nodeId, sources, origin) : undefined,
  };
}

function samplesOf(nodeId: string, sources: ReportSources, origin: Origin): NodeReport['samples'] {
  const { activity, calls } = sources;
  const mayRead = sources.readableBy(origin);
  const isAdmin = sources.isAdmin(origin);
  const isVisible = ({ key }: { readonly key: Bytes }): boolean => mayRead(keyOfStored(key));
  const { examinedCount, largestKeys, patterns } = activity.scanned(mayRead);
  const isOwn = ({ principal }: { readonly principal: string }): boolean =>
    isAdmin || principal === origin.principal;
  const clients = clientUses(activity.clients, calls.access());
  return {
    clients: listedClients(clients.filter(isOwn)),
    longCommands: activity.clients.longCommands.all().filter(isOwn),
    prefixes: bounded(patterns).map((row) => ({
      ...converted(row, Math.round),
      pattern: textOf(row.pattern),
    })),
    hotKeys: activity.hotKeys
      .filter(isVisible)
      .slice(0, LISTED_MAX)
      .map(({ key, readsPerSecond, writesPerSecond }) => ({
        key: nameOf(key),
        readsPerMinute: Math.round(60 * readsPerSecond),
        writesPerMinute: Math.round(60 * writesPerSecond),
      })),
    largestKeys: largestKeys
      .filter(isVisible)
      .slice(0, LISTED_MAX)
      .map(({ key, type, bytes }) => ({ key: nameOf(key), type, bytes })),
    keysExamined: examinedCount,
    // A pause has no principal. Others find their own commands among the long ones.
    pauses: activity.traffic.pauses
      .all(Date.now())
      .map((pause) => ({ nodeId, ...pause, command: isAdmin ? pause.command : '' })),
    slowRequests: activity.traffic.slowBatches
      .all()
      .filter(isOwn)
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
  const escaped = textOfBinary(key) === undefined;
  return { name: textOf(key), escaped, database: databaseOfStored(stored) };
}

function textOf(key: Bytes): string {
  const hex = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
  return textOfBinary(key) ?? key.replace(/[^ -[\]-~]/g, hex);
}
