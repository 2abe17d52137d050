/** Records a client's calls, checks each result immediately and adds it to the run's history. */

import type { HistoryKind, HistoryResult } from '../checker/history.js';
import { checkCall } from '../invariants/call-check.js';
import type { OwnWrites } from '../invariants/own-writes.js';
import { currentLeader } from '../node/members.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import { type CallKind, type CallRecord, type CallSpec, describe } from './call-record.js';

/**
 * How long after its deadline a call may settle. The SDK checks deadlines periodically, so it can
 * be late by one check interval plus one event loop iteration.
 */
const SETTLE_SLACK_MS = 30;

/** The result of a call. */
export type Settled = Pick<CallRecord, 'outcome'> &
  Partial<Pick<CallRecord, 'code' | 'found' | 'readValue' | 'revision' | 'version' | 'previous'>>;

export class Recorder {
  readonly client: string;
  readonly records: CallRecord[] = [];
  openCalls = 0;
  readonly #world: World;
  readonly #own: OwnWrites | undefined;
  readonly #ids: Map<CallRecord, number> = new Map();

  /** Pass `own` for an SDK client, to check read-your-writes. */
  constructor(world: World, client: string, own?: OwnWrites) {
    this.#world = world;
    this.#own = own;
    this.client = client;
  }

  begin(spec: CallSpec, waitMs: number): CallRecord {
    const { time, swarm, groups, history } = this.#world;
    const ledger = groups.ledgerOf(spec.key);
    const name = `${this.client}.${this.records.length}`;
    const record: CallRecord = {
      ...spec,
      client: this.client,
      value: spec.kind === 'set' ? name.padEnd(swarm.valueBytes, '.') : '',
      invokedMs: time.nowMs,
      deadlineMs: time.nowMs + waitMs,
      fromIndex: ledger.index,
      fromIndexes: groups.all.map((one) => one.ledger.index),
      settledMs: Number.POSITIVE_INFINITY,
      outcome: 'unknown',
      code: '',
      found: false,
      readValue: '',
      revision: 0,
      version: 0,
    };
    this.records.push(record);
    this.#own?.called(record);
    this.openCalls += 1;
    if (spec.kind === 'set') {
      const { group } = ledger;
      const replica = currentLeader(this.#world.nodes, group)?.replicaOf(group);
      ledger.called(record.value, replica?.store.appliedIndex ?? 0);
    }
    if (spec.kind === 'set' && !spec.keepTtl) ledger.ttlCheck.called(record.value, time.nowMs);
    if (!spec.isStale) {
      const { client, key } = record;
      const kind = historyKind(record.kind);
      const value = kind === 'set' ? record.value : undefined;
      this.#ids.set(record, history.begin({ client, key, kind, ms: time.nowMs, value }));
    }
    return record;
  }

  settle(record: CallRecord, settled: Settled): void {
    const { time, groups, swarm } = this.#world;
    const ledger = groups.ledgerOf(record.key);
    if (record.settledMs !== Number.POSITIVE_INFINITY) this.#fail(record, 'settled twice');
    Object.assign(record, settled);
    record.settledMs = time.nowMs;
    // Announced pauses extend the deadlines.
    if (swarm.longScripts === 0 && time.nowMs > record.deadlineMs + SETTLE_SLACK_MS) {
      this.#fail(record, 'settled after its deadline');
    }
    this.openCalls -= 1;
    this.#addToHistory(record);
    time.note(record.outcome.length + record.revision * 8 + (record.found ? 4 : 0));
    this.#world.trace(() => describe(record));
    const missed = this.#own?.settled(record, ledger, !groups.isSplit);
    if (missed !== undefined) this.#fail(record, missed, 'safety');
    // After a split, a key's writes span the logs of several shards, so one call cannot be checked
    // against a single log. The end-of-run history check still covers it.
    if (groups.isSplit) return;
    try {
      checkCall(record, groups);
    } catch (error) {
      if (!(error instanceof SimulationFailure)) throw error;
      this.#world.fail(error);
    }
  }

  #addToHistory(record: CallRecord): void {
    const id = this.#ids.get(record);
    if (id === undefined) return;
    this.#ids.delete(record);
    const outcome = record.outcome === 'committed' ? 'ok' : record.outcome;
    const result = outcome === 'ok' ? resultOf(record) : undefined;
    this.#world.history.end(id, { ms: this.#world.time.nowMs, outcome, result });
  }

  #fail(record: CallRecord, what: string, kind: 'safety' | 'liveness' = 'liveness'): void {
    this.#world.fail(new SimulationFailure(kind, `${describe(record)}: ${what}`));
  }
}

/**
 * The history checkers model only values, so an op that reads or changes a TTL is recorded as a
 * `has`. `checkCall` verifies the rest of its result.
 */
function historyKind(kind: CallKind): HistoryKind {
  return kind === 'touch' || kind === 'getAndTouch' || kind === 'ttl' ? 'has' : kind;
}

function resultOf({ kind, found, readValue, revision, version }: CallRecord): HistoryResult {
  const common = { revision: revision === 0 ? undefined : revision };
  switch (kind) {
    case 'set':
      return common;
    case 'delete':
      return { ...common, found };
    case 'touch':
    case 'getAndTouch':
    case 'ttl':
      return { found };
    case 'get':
      return { ...common, value: found ? readValue : undefined, version: versionOf(version) };
    case 'has':
      return { ...common, found, version: versionOf(version) };
  }
}

function versionOf(version: number): number | undefined {
  return version === 0 ? undefined : version;
}
