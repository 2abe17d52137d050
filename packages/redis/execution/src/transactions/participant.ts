/**
 * A shard's side of two-phase commit. Its leader logs the effects of its parts, votes, and proposes
 * nothing else until it has logged the decision. See docs/internals/transactions.md.
 */
import {
  BASE_FORMAT,
  compareSpans,
  type Origin,
  type Reply,
  type SpanDecision,
  type SpanId,
  type SpanStep,
} from '@cashe/codec';
import type { Publication } from '@cashe/commands';
import {
  type BackupCuts,
  clockEntry,
  type LongRun,
  type LongRunTicket,
} from '@cashe/host/executor';
import type { CommandContext } from '../command-ports.js';
import { evaluateParts, type Flush } from './evaluate-parts.js';
import { Freeze } from './gathering/freeze.js';
import { stagedParts } from './gathering/staged-plan.js';
import {
  decoded,
  decodePositions,
  encodeCall,
  encodeVote,
  type PrepareCall,
  type SpanCall,
} from './messages.js';
import { SpanPace } from './span-pace.js';
import {
  isIdle,
  type LocalReplica,
  type Respond,
  type SpanCallbacks,
  type SpanLog,
  type SpanReplica,
  type SpanRole,
} from './span-role.js';

type Context = SpanCallbacks &
  Pick<
    CommandContext,
    'clock' | 'commands' | 'log' | 'longRuns' | 'members' | 'observer' | 'pauses' | 'wake'
  >;

/**
 * A held shard asks for the decision at this interval, and waits this long for each response. The
 * decision may have been lost, or sent to an earlier leader. Like all calls between leaders, an
 * inquiry takes a detour around a broken link.
 */
const INQUIRY_MS = 100;
const INQUIRY_TIMEOUT_MS = 8_000;
/** A warning is logged after this many inquiries. */
const INQUIRIES_UNTIL_WARNING = 50;
/** The room for recency hints in the entry with a decision. */
const HINT_BYTES: number = 256 * 1024;

interface Caller {
  readonly id: SpanId;
  readonly deadlineMs: number;
  readonly respond: Respond;
}

interface Preparing extends Caller {
  readonly call: PrepareCall;
  /** Set once the entry is proposed. */
  vote?: Reply;
  /** Set if a part needs a long run. Other writes go on until it is this ticket's turn. */
  ticket?: LongRunTicket & { isCalled: boolean; run?: LongRun };
}

export class Participant implements SpanRole {
  readonly pace: SpanPace = new SpanPace();
  readonly #replica: SpanReplica;
  readonly #context: Context;
  readonly #log: SpanLog;
  readonly #cuts: BackupCuts;
  readonly #freeze: Freeze;
  #preparing: Preparing | undefined;
  #finishing: Caller | undefined;
  #decision: SpanDecision | undefined;
  /** The step that is proposed and not applied yet. */
  #logging: SpanStep | undefined;
  /** What each transaction publishes, if this leader has prepared the span that holds the shard. */
  #publicationsOf: ((position: number) => readonly Publication[]) | undefined;
  /** The flushes of that span, which are reported only if they commit. */
  #flushes: readonly Flush[] = [];
  /** The `writer` of each position that has one, in the span that this leader last prepared. */
  readonly #writers = new Map<number, number>();
  /** When this leader got the first call of the latest span. */
  #began: { readonly id: SpanId; readonly atMs: number } | undefined;
  #inquiryMs = 0;
  #inquiries = 0;
  /** Until when the current hold has been reported. */
  #reportedMs: number | undefined;

  constructor(replica: SpanReplica, context: Context, log: SpanLog, cuts: BackupCuts) {
    this.#replica = replica;
    this.#context = context;
    this.#log = log;
    this.#cuts = cuts;
    this.#freeze = new Freeze(replica, context, log);
  }

  get holdsLog(): boolean {
    return this.#isHeld || this.#wantsLog || this.#freeze.holdsLog;
  }

  get #isHeld(): boolean {
    return this.#logging !== undefined || this.#replica.store.spans.prepared !== undefined;
  }

  /**
   * A long write whose turn has come goes first, as does a budget that the parts wait for. That
   * budget arrives through the shard's log, so a waiting part must not hold the log.
   */
  get #wantsLog(): boolean {
    if (this.#preparing === undefined || this.#replica.longWrites.hasTurn) return false;
    const { call, ticket } = this.#preparing;
    return ticket?.isCalled ?? (call.frozenIndex !== undefined || !this.#log.isBraked());
  }

  needsSpan(): boolean {
    return false;
  }

  takeSpan(): undefined {
    return undefined;
  }

  get local(): LocalReplica {
    return this.#freeze;
  }

  receive(call: SpanCall, deadlineMs: number, respond: Respond): void {
    const latest = this.#preparing?.id ?? this.#replica.store.spans.latest;
    if (call.kind === 'prepare' && compareSpans(call.id, latest) > 0) {
      this.#vote(undefined);
      if (call.frozenIndex === undefined) this.#freeze.end(call.id);
      this.#preparing = { id: call.id, call, deadlineMs, respond };
    } else if (call.kind === 'fetch' && compareSpans(call.id, latest) > 0) {
      this.#vote(undefined);
      this.#freeze.receive(call, deadlineMs, respond);
    } else if (call.kind === 'finish') {
      if (compareSpans(call.id, latest) === 0) this.#vote(undefined);
      const hasDelayedWrites = this.#freeze.end(call.id) && this.#log.writes.hasQueued;
      if (!this.#learn(call.id, call.committed)) respond(hasDelayedWrites ? 1 : 0);
      else {
        this.#acknowledge(undefined);
        this.#finishing = { id: call.id, deadlineMs, respond };
      }
    } else {
      respond(undefined);
    }
    this.#reportHold();
    this.#time(call);
    this.#context.wake();
  }

  #time(call: SpanCall): void {
    if (call.kind === 'cut') return;
    const nowMs = this.#context.clock.nowMs();
    if (this.#began === undefined || compareSpans(call.id, this.#began.id) > 0) {
      this.#began = { id: call.id, atMs: nowMs };
    } else if (call.kind === 'finish' && compareSpans(call.id, this.#began.id) === 0) {
      this.pace.ended(nowMs - this.#began.atMs, nowMs);
    }
  }

  /** Also called during a hold, so that one that does not end shows in the metrics. */
  #reportHold(): void {
    const { clock, observer } = this.#context;
    const isHolding = this.#replica.leads && this.holdsLog;
    const sinceMs = this.#reportedMs;
    if (observer === undefined || (sinceMs === undefined && !isHolding)) return;
    const nowMs = clock.nowMs();
    if (sinceMs !== undefined) observer.shardHeld(this.#replica.group, nowMs - sinceMs);
    this.#reportedMs = isHolding ? nowMs : undefined;
  }

  /** Returns false unless this is the decision that the shard waits for. */
  #learn(id: SpanId, committed: readonly number[]): boolean {
    const awaited = this.#logging ?? this.#replica.store.spans.prepared;
    if (awaited === undefined || compareSpans(id, awaited) !== 0) return false;
    this.#decision = { kind: 'decision', term: id.term, number: id.number, committed, groups: [] };
    return true;
  }

  step(): void {
    if (!this.holdsLog || this.#logging !== undefined) return;
    const { prepared } = this.#replica.store.spans;
    if (prepared === undefined) {
      if (this.#preparing === undefined) this.#freeze.step();
      else if (isIdle(this.#replica, this.#log)) this.#prepare(this.#preparing);
    } else if (this.#decision !== undefined && compareSpans(this.#decision, prepared) === 0) {
      this.#attribute(this.#decision);
      this.#append(this.#decision, this.#log.stamp(HINT_BYTES));
    } else {
      this.#inquire(prepared);
    }
  }

  observe(): void {
    const step = this.#logging;
    if (step !== undefined && isIdle(this.#replica, this.#log)) this.#logged(step);
    if (this.#preparing === undefined) this.#freeze.expire();
    this.#reportHold();
    if (this.#preparing === undefined && this.#finishing === undefined) return;
    const nowMs = this.#context.pauses.deadlineClockMs();
    if (nowMs >= (this.#preparing?.deadlineMs ?? Infinity)) this.#vote(undefined);
    if (nowMs >= (this.#finishing?.deadlineMs ?? Infinity)) this.#acknowledge(undefined);
  }

  abandon(): void {
    this.#freeze.end();
    this.#vote(undefined);
    this.#acknowledge(undefined);
    if (this.#logging?.kind === 'decision') this.#replica.commands.reportGap();
    this.#logging = undefined;
    this.#publicationsOf = undefined;
    this.#flushes = [];
  }

  #prepare(preparing: Preparing): void {
    const { clusterClock, commands, store } = this.#replica;
    const { call, ticket } = preparing;
    const frozen = this.#freeze.stateFor(call.id);
    // The coordinator's results hold only for the state that it has fetched.
    if (frozen?.index !== call.frozenIndex) {
      this.#vote(undefined);
      return;
    }
    if (clusterClock.isProvisional) {
      // It is not known which keys have expired until the entry that restarts TTLs is applied.
      this.#log.append([clockEntry(this.#log.stamp(0))]);
      return;
    }
    if (ticket !== undefined && ticket.run === undefined) return;
    if (!this.#cuts.mayPass(call.cuts)) return;
    const parts = frozen ? decoded(call.parts, stagedParts) : call.parts;
    if (parts === undefined) {
      this.#vote(undefined);
      return;
    }
    const stamp = { ...this.#log.stamp(0), ...(frozen && { clusterTimeMs: frozen.clusterTimeMs }) };
    const evaluator = commands.evaluator(stamp.clusterTimeMs, store.hints, true);
    const evaluated = evaluateParts(this.#replica, evaluator, parts, ticket?.run);
    if ('origin' in evaluated) {
      this.#requestLongRun(preparing, evaluated.origin);
      return;
    }
    const { changes, published } = evaluated;
    const { publications, format } = evaluator;
    this.#publicationsOf = (at) => publications.slice(...(published.get(at) ?? [0, 0]));
    this.#flushes = evaluated.flushes;
    this.#writers.clear();
    for (const { positions, request } of call.parts) {
      if (request.writer) for (const at of positions) this.#writers.set(at, request.writer);
    }
    preparing.vote = encodeVote(evaluated);
    const evaluatedAfter = store.appliedIndex;
    this.#append({ kind: 'prepare', ...call.id, evaluatedAfter, changes }, stamp, format);
    this.#freeze.end(call.id);
  }

  /** Each committed position with effects will take one revision. */
  #attribute({ committed }: SpanDecision): void {
    const { caching, store } = this.#replica;
    caching.keyFeed.beginRound();
    if (this.#publicationsOf === undefined || this.#writers.size === 0) return;
    const changing = committed.filter((at) => store.spans.preparedEffects[at]?.length);
    for (const [count, at] of changing.entries()) {
      caching.keyFeed.attribute(this.#writers.get(at) ?? 0, store.revision + count + 1, 1);
    }
  }

  #requestLongRun(preparing: Preparing, origin: Origin): void {
    const ticket: NonNullable<Preparing['ticket']> = {
      group: this.#replica.group,
      origin,
      isCalled: false,
      poll: () => {
        ticket.isCalled = true;
        return isIdle(this.#replica, this.#log) ? 'ready' : 'waiting';
      },
      start: (run) => {
        ticket.run = run;
      },
    };
    preparing.ticket = ticket;
    this.#context.longRuns.request(ticket);
  }

  #append(span: SpanStep, stamp: ReturnType<SpanLog['stamp']>, formatVersion = BASE_FORMAT): void {
    const entry = clockEntry(stamp);
    const header = { ...entry.decoded.payload.header, formatVersion, span };
    this.#logging = span;
    this.#log.append([{ ...entry, decoded: { payload: { header, batches: [] }, ops: [] } }]);
  }

  /** The step's entry has been applied, or was dropped before it reached the log. */
  #logged(step: SpanStep): void {
    const { commands, store } = this.#replica;
    const { prepared } = store.spans;
    this.#inquiries = 0;
    this.#logging = undefined;
    this.#context.wake();
    if (step.kind === 'prepare') {
      this.#inquiryMs = this.#context.clock.nowMs() + INQUIRY_MS;
      const vote = this.#preparing?.vote;
      if (vote !== undefined) this.#vote(prepared === undefined ? undefined : vote);
    } else if (prepared === undefined && step.committed.length > 0) {
      const publications = this.#publicationsOf && step.committed.flatMap(this.#publicationsOf);
      if (publications === undefined) commands.reportGap();
      else if (publications.length > 0) commands.publish(publications);
      for (const { effects, origin, position } of this.#flushes)
        if (step.committed.includes(position)) commands.noteFlushes(origin, [effects]);
    }
    if (prepared !== undefined) return;
    this.#publicationsOf = undefined;
    this.#flushes = [];
    this.#acknowledge(this.#log.writes.hasQueued ? 1 : 0);
  }

  #inquire({ term, number }: SpanId): void {
    const nowMs = this.#context.clock.nowMs();
    if (nowMs < this.#inquiryMs) return;
    this.#inquiryMs = nowMs + INQUIRY_MS;
    const { group } = this.#replica;
    if (++this.#inquiries === INQUIRIES_UNTIL_WARNING) {
      this.#context.log.warn('writes wait for the meta group to decide a transaction', { group });
    }
    const id = { term, number };
    const call = encodeCall({ kind: 'inquire', id, group });
    this.#context.callLeader(0, call, INQUIRY_TIMEOUT_MS, (response) => {
      const committed = decoded(response, decodePositions);
      if (committed !== undefined && this.#learn(id, committed)) this.#context.wake();
    });
  }

  #vote(vote: Reply | undefined): void {
    const preparing = this.#preparing;
    this.#preparing = undefined;
    if (preparing?.ticket !== undefined) this.#context.longRuns.cancel(preparing.ticket);
    preparing?.respond(vote);
  }

  #acknowledge(response: Reply | undefined): void {
    const finishing = this.#finishing;
    this.#finishing = undefined;
    finishing?.respond(response);
  }
}
