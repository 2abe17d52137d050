/**
 * The meta group's side of two-phase commit. Its leader runs one span at a time, so shards never
 * wait for each other in a cycle. See docs/internals/transactions.md.
 */
import {
  batchBytes,
  type CommandRequest,
  compareSpans,
  isCoordinated,
  type KeyGroups,
  NO_LIBRARIES,
  type SlotMap,
  type SpanId,
  STALLING_BYTES_MIN,
  transferMs,
  unpackSlots,
} from '@cashe/codec';
import { listedKeys } from '@cashe/commands';
import { CUT_MS, CUTS_MAX, type QueuedWrite } from '@cashe/host/executor';
import type { CommandContext } from '../command-ports.js';
import { Division, type SlotOwners } from './division.js';
import { ExpectedFailures } from './expected-failures.js';
import { GatheringChoice } from './gathering/choice.js';
import { FETCH_BYTES_TARGET } from './gathering/fetch-items.js';
import { Freeze } from './gathering/freeze.js';
import { Gathering } from './gathering/gathering.js';
import { PostponedUnits } from './gathering/postponed-units.js';
import { decoded, decodeVote, encodeCall, encodeId, type SpanCall } from './messages.js';
import {
  PIPELINED_UNITS_MAX,
  pipelinedUnitsAfter,
  type SharedRequest,
  sharedRequests,
} from './shared-requests.js';
import { Span } from './span.js';
import { SpanPace } from './span-pace.js';
import {
  isIdle,
  type LocalReplica,
  ownersIn,
  type Respond,
  type SpanCallbacks,
  type SpanLog,
  type SpanReplica,
  type SpanRole,
} from './span-role.js';

type Context = SpanCallbacks &
  Pick<
    CommandContext,
    'clock' | 'commands' | 'longRuns' | 'members' | 'observer' | 'pauses' | 'random' | 'wake'
  >;

/** A span takes no further batch once it has this many bytes. */
const SPAN_BYTES_TARGET: number = 256 * 1024;
/**
 * How long a shard may take to respond. One that misses it is left out of later spans until it
 * answers a probe, so that it does not keep holding the others. The time doubles after each
 * timeout, for a slow cluster, and shrinks again after quick spans.
 */
const TIMEOUT_MS_MIN = 500;
const TIMEOUT_MS_MAX = 8_000;
/**
 * The limit grows by this many acknowledgements of the slowest node. A shard commits the entries
 * that it has in flight and then its part, and each can wait for one sync and make another.
 */
const SLOW_ACKS = 4;
/** Transactions that need an unreachable shard are sent back to their clients after this long. */
const RETRY_MS = 20;
/**
 * If other writes waited for a span, the next span is delayed by that span's duration plus a
 * margin. The margin is half of the duration, up to this limit: on a slow link, the network delay
 * adds enough. Writes within one shard thus keep more than half of the time.
 */
const REST_MARGIN_MS_MAX = 50;
/** A longer rest would cost the transactions that have waited for the span their deadlines. */
const REST_MS_MAX = 500;

interface Run {
  readonly span: Span;
  readonly startedMs: number;
  bytes: number;
  gathering?: Gathering;
  phase: 'dividing' | 'gathering' | 'preparing' | 'prepared' | 'deciding' | 'finishing';
  /** The shards whose responses the phase waits for, and until when. */
  readonly awaited: Set<number>;
  untilMs: number;
  /** The entry with the decision, if there is one, is at or before this index. */
  index: number | undefined;
  hasDelayedWrites: boolean;
  /** The number of transactions that the logged decision commits. */
  committed: number;
}

export class Coordinator implements SpanRole {
  readonly pace: SpanPace = new SpanPace();
  readonly #replica: SpanReplica;
  readonly #context: Context;
  readonly #log: SpanLog;
  #run: Run | undefined;
  readonly #choice = new GatheringChoice();
  readonly #failures = new ExpectedFailures();
  /** During the first split, the meta group is also a shard. */
  readonly #freeze: Freeze;
  /** Whether another write invalidated the last span that read the meta group's keys. */
  #wasOvertaken = false;
  readonly #postponed = new PostponedUnits();
  #wasSlow = false;
  readonly #cache = { libraries: NO_LIBRARIES };
  #count = 0;
  /**
   * The term in which a span was abandoned. A node that is stopping may still lead in that term.
   */
  #abandonedTerm = 0;
  #restUntilMs = 0;
  #pipelinedUnits: number = PIPELINED_UNITS_MAX;
  #timeoutMs: number = TIMEOUT_MS_MIN;
  /** The meta group's slot map, and a copy with what shards have reported during a migration. */
  #routes: { readonly base: SlotMap; readonly map: SlotMap } | undefined;
  /** The shards that have failed to respond, and when each may be probed again. */
  readonly #unreachable = new Map<number, number>();
  #cuts: { readonly id: SpanId; readonly untilMs: number }[] = [];
  /** The requests for a cut, which wait for the end of the span. */
  #cutters: { readonly deadlineMs: number; readonly respond: Respond }[] = [];

  constructor(replica: SpanReplica, context: Context, log: SpanLog) {
    this.#replica = replica;
    this.#context = context;
    this.#log = log;
    this.#freeze = new Freeze(replica, context, log);
  }

  get holdsLog(): boolean {
    return this.#run?.phase === 'prepared'
      ? !isIdle(this.#replica, this.#log)
      : this.#freeze.holdsLog;
  }

  needsSpan({ ops }: QueuedWrite): boolean {
    return this.#replica.store.groups().count > 1 && ops.some((op) => op && isCoordinated(op));
  }

  takeSpan(): Span | undefined {
    if (this.#run?.phase !== 'prepared' || this.holdsLog) return undefined;
    const { gathering, span } = this.#run;
    if (gathering?.fetches.frozen.has(0)) {
      const isIntact = this.#freeze.stateFor(span.id) !== undefined;
      span.ownKeys = !isIntact ? 'changed' : this.#wasOvertaken ? 'priority' : 'unchanged';
    }
    this.#freeze.end(span.id);
    this.#run.phase = 'deciding';
    return span;
  }

  get local(): LocalReplica {
    return this.#freeze;
  }

  receive(call: SpanCall, deadlineMs: number, respond: Respond): void {
    if (call.kind === 'cut' && this.#cutters.length < CUTS_MAX) {
      this.#cutters.push({ deadlineMs, respond });
      this.#context.wake();
    } else if (call.kind === 'fetch' && this.#run?.phase === 'gathering') {
      this.#freeze.receive(call, deadlineMs, respond);
    } else if (call.kind === 'inquire' && this.#isDecided(call.id)) {
      respond(this.#replica.store.spans.committedIn(call.id, call.group));
    } else {
      respond(undefined);
    }
  }

  /**
   * A settled leader has applied every entry of an earlier term that will ever commit. So a span
   * that it finds no decision on is aborted, and no entry is needed to say so.
   */
  #isDecided(id: SpanId): boolean {
    const { term } = this.#replica;
    if (id.term > term || this.#abandonedTerm === term) return false;
    const run = this.#run;
    return run === undefined || run.phase === 'finishing' || compareSpans(id, run.span.id) !== 0;
  }

  step(): void {
    this.observe();
    this.#freeze.step();
    this.#run?.gathering?.step();
    if (this.#run !== undefined || this.#replica.store.groups().count === 1) return;
    for (const { respond } of this.#cutters.splice(0)) respond(encodeId(this.#cut()));
    if (this.#log.writes.hasQueued && this.#nowMs >= this.#restUntilMs) this.#begin();
  }

  observe(): void {
    if (this.#cutters[0] && this.#cutters[0].deadlineMs <= this.#context.pauses.deadlineClockMs()) {
      this.#cutters.shift()?.respond(undefined);
    }
    // After a leader transfer, the shard must be known to be back before the next span needs it.
    if (this.#log.writes.hasQueued)
      for (const group of this.#unreachable.keys()) this.#probe(group);
    const run = this.#run;
    if (run === undefined) return;
    const { awaited, phase, span } = run;
    const isLate = this.#nowMs >= run.untilMs;
    if (phase === 'gathering') {
      this.#freeze.expire();
    } else if (phase === 'preparing' && isLate && this.#isSlowCluster(run)) {
      this.#timeoutMs *= 2;
      run.untilMs = this.#nowMs + this.#timeoutMs;
    } else if (phase === 'preparing' && (isLate || (awaited.size === 0 && span.size > 0))) {
      if (awaited.size > 0) this.#timeoutMs = Math.min(2 * this.#timeoutMs, this.#timeoutMsMax);
      if (span.learnsFailures()) this.#finish(run);
      else this.#enter(run, 'prepared');
    } else if (phase === 'prepared') {
      const isWanted = this.#log.writes.queued.some((write) => span.writes.has(write));
      if (isLate || !isWanted) this.#finish(run);
    } else if (phase === 'deciding' && !this.#log.hasUnappended()) {
      run.index ??= this.#replica.raft.status().lastIndex;
      if (this.#replica.store.appliedIndex >= run.index) this.#finish(run);
    } else if (phase === 'finishing' && (isLate || awaited.size === 0)) {
      this.#end(run);
    }
  }

  /**
   * If the shortest timeout passes without a response from any of several shards, they are more
   * likely slow than down. Aborting and repeating the span would cost each two more commits.
   */
  #isSlowCluster({ awaited, span }: Run): boolean {
    const areAllSilent = awaited.size > 1 && awaited.size === span.parts.size;
    return areAllSilent && this.#timeoutMs === TIMEOUT_MS_MIN;
  }

  abandon(): void {
    this.#abandonedTerm = this.#run?.span.id.term ?? this.#abandonedTerm;
    this.#run?.gathering?.abandon();
    this.#run = undefined;
    this.#freeze.end();
    this.#unreachable.clear();
    for (const { respond } of this.#cutters.splice(0)) respond(undefined);
  }

  get #nowMs(): number {
    return this.#context.pauses.unpausedClockMs();
  }

  get #timeoutMsMax(): number {
    const { config, raft } = this.#replica;
    const ackTicks = Math.max(0, ...raft.status().progress.map((peer) => peer.ackTicks));
    return TIMEOUT_MS_MAX + SLOW_ACKS * ackTicks * config.tickMs;
  }

  #nextId(): SpanId {
    return { term: this.#replica.term, number: ++this.#count };
  }

  #cut(): SpanId {
    const id = this.#nextId();
    this.#cuts = [...this.#cuts, { id, untilMs: this.#nowMs + CUT_MS }].slice(-CUTS_MAX);
    return id;
  }

  #begin(): void {
    const { queued } = this.#log.writes;
    if (!queued.some((write) => this.needsSpan(write))) return;
    const span = new Span(
      this.#nextId(),
      (slot) => this.#replica.store.slots.state.map[slot] === 0,
      this.#failures,
    );
    const admission = this.#replica.store.admitRound();
    const admitted: QueuedWrite[] = [];
    let bytes = 0;
    for (const write of queued) {
      if (bytes >= SPAN_BYTES_TARGET) break;
      const batch = { ...write.batch, crc: write.crc, principal: write.origin.principal };
      const isAdmitted = admission.admits(batch);
      span.writes.set(write, isAdmitted);
      // A batch that has been sent twice must not be prepared twice.
      if (!isAdmitted) continue;
      admission.executed(batch, 0);
      if (!this.needsSpan(write)) continue;
      admitted.push(write);
      bytes += batchBytes(batch);
    }
    // Shedding one of them would abort the transactions that depend on it.
    this.#log.writes.pin(admitted);
    const waiting = {
      awaited: new Set<number>(),
      untilMs: 0,
      hasDelayedWrites: false,
      committed: 0,
    };
    const startedMs = this.#nowMs;
    const run: Run = { span, startedMs, bytes, phase: 'dividing', index: undefined, ...waiting };
    this.#run = run;
    const prepare = (): void => {
      if (this.#run === run) this.#prepare(run, admitted);
    };
    if (bytes < STALLING_BYTES_MIN) prepare();
    else this.#context.pauses.run({ reason: 'transfer', msMax: 2 * transferMs(bytes) }, prepare);
  }

  #prepare(run: Run, writes: readonly QueuedWrite[]): void {
    const { span } = run;
    if (writes.length === 0) {
      this.#enter(run, 'prepared');
      return;
    }
    const requests = sharedRequests(writes, this.#pipelinedUnits);
    const owners = ownersIn(this.#replica, this.#currentRoutes(), this.#openedGroups());
    const divided = requests.map(({ countMax, request }) =>
      this.#divisionsOf(request, countMax, owners),
    );
    if (this.#choice.needsGathering(requests, divided)) {
      this.#gather(run, requests, owners);
      return;
    }
    for (const [at, request] of requests.entries()) span.add(request, divided[at]!);
    this.#requestVotes(run);
  }

  #gather(run: Run, requests: readonly SharedRequest[], owners: SlotOwners): void {
    const { span } = run;
    const gathering = new Gathering({
      id: span.id,
      replica: this.#replica,
      context: this.#context,
      cache: this.#cache,
      owners,
      postponed: this.#postponed,
      isUrgent: this.#wasSlow,
      localReplica: (group) => this.#context.localReplica(group),
      isUnreachable: (group) => this.#isUnreachable(group),
      call: (group, call, done) => this.#fetch(group, call, done),
      learn: (group, slots) => this.#learn(group, slots),
      done: (bytes) => {
        for (const [at, { missingScripts, plans }] of gathering.sources.entries()) {
          span.add(requests[at]!, plans, missingScripts);
        }
        run.bytes = bytes;
        this.#requestVotes(run);
      },
    });
    span.isGathered = true;
    run.gathering = gathering;
    this.#enter(run, 'gathering');
    for (const request of requests) gathering.add(request);
    gathering.step();
  }

  #fetch(group: number, call: SpanCall, done?: Respond): void {
    const startedMs = this.#nowMs;
    const timeoutMs = this.#timeoutMs + transferMs(FETCH_BYTES_TARGET);
    this.#context.callLeader(group, encodeCall(call), timeoutMs, (response) => {
      if (done === undefined) return;
      if (response === undefined && group > 0) this.#unreachable.set(group, 0);
      if (response === undefined && this.#nowMs - startedMs > this.#timeoutMs / 2) {
        this.#timeoutMs = Math.min(2 * this.#timeoutMs, this.#timeoutMsMax);
      }
      done(response);
      this.#context.wake();
    });
  }

  #requestVotes(run: Run): void {
    const { span } = run;
    this.#enter(run, 'preparing');
    if (span.size === 0) run.untilMs = this.#nowMs + RETRY_MS;
    this.#thawUnused(run);
    const cuts = this.#cuts.filter(({ untilMs }) => untilMs > run.startedMs).map(({ id }) => id);
    for (const [group, parts] of span.parts) {
      const frozenIndex = run.gathering?.fetches.frozen.get(group)?.index;
      this.#call(
        run,
        group,
        { kind: 'prepare', id: span.id, parts, cuts, frozenIndex },
        (response) => {
          const vote = decoded(response, decodeVote);
          if (vote === undefined) return;
          span.voted(group, vote.results);
          if (vote.slots.length > 0) this.#learn(group, decoded(vote.slots, unpackSlots));
        },
      );
    }
  }

  /**
   * Unfreezes the shards that were fetched from but have no part in the span. This happens before
   * the others prepare, because a unit that waits for a shard that is down must not hold them.
   */
  #thawUnused(run: Run): void {
    const { id, parts } = run.span;
    const call = encodeCall({ kind: 'finish', id, committed: [] });
    for (const group of run.gathering?.fetches.called ?? []) {
      if (group === 0 || parts.has(group)) continue;
      this.#context.callLeader(group, call, this.#timeoutMs, (response) => {
        run.hasDelayedWrites ||= response === 1;
      });
    }
  }

  /** Stops before a unit that needs an unreachable shard, so that it holds no other. */
  #divisionsOf(request: CommandRequest, countMax: number, owners: SlotOwners): Division[] {
    const divisions: Division[] = [];
    for (const unit of request.units.slice(0, countMax)) {
      let division = new Division(request, unit, owners);
      if (request.units.length > 1 && division.parts.has(0)) {
        // Messages keep their order only if the same leader publishes them as outside a span.
        const [key] = unit.commands.flatMap(listedKeys);
        const database = unit.otherDatabase ?? request.database;
        const home = owners.groupOf(key === undefined ? 0 : owners.slotOf(key, database));
        division = new Division(request, unit, { ...owners, home });
      }
      const missing = [...division.parts.keys()].filter((group) => this.#isUnreachable(group));
      if (missing.length > 0) break;
      divisions.push(division);
    }
    return divisions;
  }

  #currentRoutes(): SlotMap {
    const { store } = this.#replica;
    const { slots: base, split } = store.groups();
    if (this.#routes?.base !== base) this.#routes = { base, map: base.slice() };
    if (split?.group === 0) this.#learn(0, store.slots.state.map);
    return this.#routes.map;
  }

  /** Regrouped keys are served by their new shard several commits before the meta group knows. */
  #openedGroups(): KeyGroups | undefined {
    const { move } = this.#replica.store.slots.keys.moves;
    return move && this.#context.localReplica(move.target)?.groupsAfter(move.id);
  }

  /**
   * A shard knows its own slots, and where those that it gave up have gone. It skips a part whose
   * keys it does not own and votes with its slot map, because the meta group's map changes only at
   * the end of a split or merge.
   */
  #learn(group: number, theirs: SlotMap | undefined): void {
    if (theirs === undefined || this.#routes === undefined) return;
    const { base, map } = this.#routes;
    for (const [slot, owner] of theirs.entries()) {
      if (owner === group) map[slot] = group;
      else if (map[slot] === group) map[slot] = base[slot] === group ? owner : base[slot]!;
    }
  }

  #isUnreachable(group: number): boolean {
    if (!this.#unreachable.has(group)) return false;
    this.#probe(group);
    return true;
  }

  #probe(group: number): void {
    if (this.#nowMs < (this.#unreachable.get(group) ?? 0)) return;
    this.#unreachable.set(group, this.#nowMs + 2 * RETRY_MS);
    const call = encodeCall({ kind: 'finish', id: { term: 0, number: 0 }, committed: [] });
    this.#context.callLeader(group, call, TIMEOUT_MS_MAX, (response) => {
      if (response !== undefined) this.#unreachable.delete(group);
    });
  }

  /** Sends the outcome that the log has. A shard that misses it inquires. */
  #finish(run: Run): void {
    const { id, parts, voters } = run.span;
    this.#log.writes.pin([]);
    this.#freeze.end(id);
    if (run.span.ownKeys !== undefined) this.#wasOvertaken = run.span.ownKeys === 'changed';
    this.#enter(run, 'finishing');
    for (const group of parts.keys()) {
      const committed = this.#replica.store.spans.committedIn(id, group);
      run.committed = Math.max(run.committed, committed.length);
      this.#call(run, group, { kind: 'finish', id, committed }, (response) => {
        run.hasDelayedWrites ||= response === 1;
      });
      if (!voters.includes(group)) run.awaited.delete(group);
    }
  }

  #end(run: Run): void {
    const { span, startedMs, hasDelayedWrites } = run;
    const nowMs = this.#nowMs;
    const durationMs = nowMs - startedMs;
    const isQuick = span.voters.length > 0 && durationMs < this.#timeoutMs / 4;
    if (isQuick) this.#timeoutMs = Math.max(this.#timeoutMs / 2, TIMEOUT_MS_MIN);
    if (span.size > 0) this.#context.observer?.span(durationMs, span.size, run.committed);
    this.#enter(run, 'finishing');
    this.pace.ended(durationMs, this.#context.clock.nowMs());
    this.#wasSlow = run.gathering?.isSlow === true;
    this.#pipelinedUnits = hasDelayedWrites
      ? pipelinedUnitsAfter(this.#pipelinedUnits, span.size, run.gathering?.evaluatedMs ?? 0)
      : PIPELINED_UNITS_MAX;
    if (hasDelayedWrites) {
      const usualMs = Math.min(durationMs, REST_MS_MAX);
      this.#restUntilMs = nowMs + usualMs + Math.min(usualMs / 2, REST_MARGIN_MS_MAX);
    }
    this.#run = undefined;
  }

  #enter(run: Run, phase: Run['phase']): void {
    for (const group of run.awaited) this.#unreachable.set(group, 0);
    run.awaited.clear();
    run.phase = phase;
    run.untilMs = this.#nowMs + this.#timeoutMs + transferMs(run.bytes);
    this.#context.wake();
  }

  /** Ignores a response that comes after its phase. */
  #call(run: Run, group: number, call: SpanCall, done: Respond): void {
    const { phase } = run;
    run.awaited.add(group);
    const timeoutMs = this.#timeoutMsMax + transferMs(run.bytes);
    this.#context.callLeader(group, encodeCall(call), timeoutMs, (response) => {
      if (run.phase !== phase || !run.awaited.delete(group)) return;
      if (response === undefined) this.#unreachable.set(group, 0);
      done(response);
      this.#context.wake();
    });
  }
}
