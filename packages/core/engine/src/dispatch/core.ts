import {
  BATCH_BYTES_TARGET,
  type CommandWait,
  deriveLimits,
  type GroupLeader,
  type Limits,
  type Op,
  opFor,
  opRule,
  RoutingKeys,
  type ServerHello,
  VALUE_BYTES_MAX_DEFAULT,
  validateKey,
  waitBatch,
} from '@cashe/codec';
import { Batcher } from '../batching/batch.js';
import { Coalescer, hasFewReads } from '../batching/coalescing.js';
import { Backlogs } from '../calls/backlogs.js';
import { CallLedger, chargeOf } from '../calls/call-ledger.js';
import { CircuitBreakers } from '../calls/circuit-breaker.js';
import { type Caller, idleCaller, OpCall } from '../calls/op-call.js';
import { AnnouncedPauses } from '../connections/announced-pauses.js';
import { KnownHistory, type NodeHistory } from '../connections/known-history.js';
import { LeaseRequests } from '../connections/lease-requests.js';
import { Mismatches } from '../connections/mismatches.js';
import type { NodeLink } from '../connections/node-link.js';
import { NodeLinks } from '../connections/node-links.js';
import { ReentrancyGuard } from '../connections/reentrancy-guard.js';
import { type PollResponse, pollOwner } from '../connections/transmission.js';
import type { Failure } from '../error.js';
import { queryGroups } from '../fan-out/clear-call.js';
import { LeasedCalls } from '../fan-out/leased-calls.js';
import type { GroupLane } from '../lanes/group-lane.js';
import type { LaneContext } from '../lanes/lane-context.js';
import { errorCodeOf } from '../lanes/retry.js';
import type { CoreOptions } from '../options.js';
import type { LinkFailure, Ports, Scheduler, TimerHandle, Topology } from '../ports.js';
import { KnownKeyGroups } from '../routing/known-key-groups.js';
import { LeaderTable } from '../routing/leader-table.js';
import { slotRanges } from '../routing/slot-routes.js';
import type { ClientStatus, ClusterTopology, StatusEvent } from '../status.js';
import { Lanes } from './lanes.js';
import { evacuate } from './rebuild.js';
import { Sweeper } from './sweeper.js';

/**
 * The I/O-free core of the SDK. It accepts ops, manages the connections to the nodes, batches,
 * sends and retries the ops, and settles each one by its deadline.
 */
export interface Core {
  readonly pauses: AnnouncedPauses;
  readonly keyGroups: KnownKeyGroups;
  readonly backlogs: Backlogs;
  readonly leases: Pick<LeaseRequests, 'renew'>;
  /**
   * Submits one op. The caller is notified exactly once, with `index`. This happens synchronously
   * only if the op is rejected.
   */
  submit(caller: Caller, op: Op, index: number): OpCall;
  /**
   * Returns a placeholder that blocks the calls that conflict with a write until `leavePlace`. The
   * write's caller can thus submit more ops ahead of them (`Caller.place`). Call this method while
   * the write is being settled.
   */
  keepPlace(call: OpCall): OpCall;
  leavePlace(place: OpCall): void;
  /**
   * Reports that a call with `Caller.onTurn` has sent its request, and so is not queued any more.
   */
  sentAlone(call: OpCall): void;
  /** Settles a call with `Caller.onTurn`. Omit `failure` if its shard has responded. */
  settleAlone(call: OpCall, failure?: Failure): void;
  /**
   * Starts a call that may need several ops in a row, such as a command across shards. `close`
   * waits for its `endSequence`, and accepts its ops (`Caller.isInSequence`) meanwhile. Returns
   * false, and starts nothing, if the client is closing.
   */
  beginSequence(): boolean;
  endSequence(): void;
  /** Stops waiting for a call. A write that is already in a batch may still take effect. */
  abort(call: OpCall, reason: string): void;
  /**
   * Makes sure that no write which has been aborted or has timed out is sent again. A batch cannot
   * change, so the other writes in it fail too, unless an attempt that is in flight succeeds.
   */
  dropAbandonedWrites(reason: string): void;
  /**
   * Sends one long poll of a blocked command to the group that owns `routingKey`, and returns that
   * group. It is not retried. `done` is called once, possibly synchronously.
   */
  poll(routingKey: string, wait: CommandWait, done: (response: PollResponse) => void): number;
  /** The group to which a call on this key would be sent now. */
  groupOf(key: string): number;
  /** Whether the circuit breaker would reject a call on this key now. */
  failsFast?(key: string): boolean;
  /** Whether some nodes are connected, and all of them can hold long polls. */
  servesWaits(): boolean;
  /**
   * The client's principal, if all connected nodes report the same one. Their reports differ while
   * connections from before a change of the token or certificate are still open.
   */
  principal(): string | undefined;
  /** Calls `run` when `close` is first called, while requests can still be sent. */
  onClosing(run: () => void): void;
  /**
   * Calls `run` whenever the client switches to a rebuilt cluster, whose revisions are unrelated.
   */
  onRebuilt(run: () => void): void;
  /** Whether an op of this size can be submitted now. If not, wait with `onceRoom`. */
  hasRoom(bytes: number): boolean;
  /** Calls `run` once: with true when there is capacity again, or with false at the deadline. */
  onceRoom(deadlineMs: number, run: (hasRoom: boolean) => void): void;
  /**
   * Calls `run` once a node is connected: immediately if one is, never after close. Returns a
   * function that cancels the wait.
   */
  onceReady(run: () => void): () => void;
  /** Listeners are called asynchronously. Returns a function that removes the listener. */
  onStatus(listener: (event: StatusEvent) => void): () => void;
  status(): ClientStatus;
  /** The latest end of the last pause that the node at `address` has announced. */
  pausedUntilMs(address: string): number;
  /** Describes the mismatch if the node has missed a recovery that this client has seen. */
  missedRecovery(history: NodeHistory): string | undefined;
  /**
   * The authentication failure, if every reachable node rejects this client's credentials. Calls
   * then fail immediately, until some node accepts them.
   */
  rejection(): LinkFailure | undefined;
  /** The most recent connection failure. */
  lastFailure(): LinkFailure | undefined;
  /**
   * Stops accepting ops and waits up to `closeTimeoutMs` for pending calls to finish and sessions
   * to close. Then it fails the remaining calls with CLOSED, closes all connections and calls
   * `done`.
   */
  close(done: () => void): void;
}

export function createCore(ports: Ports, options: CoreOptions): Core {
  const core = new ClientCore(ports, options);
  core.start();
  return core;
}

class ClientCore implements Core {
  readonly pauses = new AnnouncedPauses();
  readonly backlogs = new Backlogs();
  readonly keyGroups: KnownKeyGroups;
  readonly leases: LeaseRequests;
  readonly #leased: LeasedCalls;
  readonly #ports: Ports;
  readonly #options: CoreOptions;
  readonly #reentrancyGuard = new ReentrancyGuard();
  #leaders = new LeaderTable();
  #links: NodeLinks;
  readonly #mismatches = new Mismatches();
  readonly #history: KnownHistory;
  readonly #ledger: CallLedger;
  readonly #context: LaneContext;
  #lanes: Lanes;
  #woken: GroupLane[] = [];
  /** Per-group queues that cannot send until their connection has capacity again. */
  #blocked: GroupLane[] = [];
  /**
   * The server's size limits. These defaults apply until a node's handshake reports the real ones.
   */
  #limits: Limits = { ...deriveLimits(VALUE_BYTES_MAX_DEFAULT), sessionWindow: 1 };
  #batchBytesMax = 0;
  #lastPosition = 0;
  readonly #routingKeys = new RoutingKeys();
  #runsCommands = false;
  #lastTransmission = 0;
  #isFlushScheduled = false;
  readonly #coalescer: Coalescer;
  readonly #sweeper: Sweeper;
  #hasAborted = false;
  /** The ops that a scan or count has sent to the shards, which are aborted with it. */
  readonly #readParts = new WeakMap<OpCall, OpCall[]>();
  #state: 'open' | 'closing' | 'closed' = 'open';
  #sequences = 0;
  #closeTimer: TimerHandle | undefined;
  readonly #onClosing: (() => void)[] = [];
  readonly #onRebuilt: (() => void)[] = [];
  #onClosed: (() => void)[] = [];
  readonly #roomWaiters: CapacityWaiters;
  #circuits: CircuitBreakers;
  readonly #onReady = new Set<() => void>();
  readonly #listeners = new Set<(event: StatusEvent) => void>();
  #lastFailure: LinkFailure | undefined;
  #topology: ClusterTopology | undefined;

  constructor(ports: Ports, options: CoreOptions) {
    this.#ports = ports;
    this.#options = options;
    this.#history = new KnownHistory(options.clusterId ?? '');
    this.#roomWaiters = new CapacityWaiters(ports.scheduler);
    this.#circuits = new CircuitBreakers(options.breakAfterMs);
    const outage = () => (this.#links.ready.length > 0 ? undefined : this.#lastFailure);
    this.#ledger = new CallLedger(() => this.#releaseRoom(), outage);
    this.keyGroups = new KnownKeyGroups(this.#ledger, ports);
    this.#context = this.#laneContext();
    const onEnd = (): void => {
      if (this.#state === 'closing') this.#scheduleFlush();
    };
    this.leases = new LeaseRequests(this.#context, onEnd);
    const position = (): number => this.#lastPosition;
    this.#leased = new LeasedCalls({ ...this.#context, requests: this.leases, position, onEnd });
    this.#lanes = new Lanes(this.#context);
    this.#coalescer = new Coalescer(ports, options.gatherMs, () => this.#scheduleFlush());
    this.#sweeper = new Sweeper(ports, options.sweepMs, () => {
      this.#reentrancyGuard.run(() => this.#sweep());
    });
    this.#links = this.#newLinks();
  }

  #newLinks(): NodeLinks {
    const base = {
      ports: this.#ports,
      options: this.#options,
      reentrancyGuard: this.#reentrancyGuard,
      mismatches: this.#mismatches,
      history: this.#history,
      onPush: (push: GroupLeader) => this.#onPush(push),
      onRoom: () => this.#wakeBlocked(),
      onPause: () => this.pauses.set(Math.max(...this.#links.all.map((one) => one.pausedUntilMs))),
      onServed: (queuedMs: number) => this.#coalescer.responded(queuedMs),
    };
    return new NodeLinks(base, this.#leaders, {
      onReady: (node, hello) => this.#onNodeReady(node, hello),
      onDown: (node, failure) => this.#onNodeDown(node, failure),
      onTopology: (topology) => this.#onTopology(topology),
    });
  }

  start(): void {
    this.#reentrancyGuard.run(() => this.#links.start(this.#options.endpoints));
  }

  submit(caller: Caller, op: Op, index: number): OpCall {
    if (this.#ledger.openOps === 0) this.#sweeper.forgetDeadlines();
    const call = this.#accept(caller, op, index);
    const followsBacklog = !caller.place && this.backlogs.makeWayFor(call, caller.backlog);
    if (followsBacklog) call.position = ++this.#lastPosition;
    const failure = this.#reject(call, followsBacklog);
    if (failure !== undefined) {
      this.#ledger.failed(call, failure);
      return call;
    }
    // While key groups change, the sender of a routed op delays it before choosing a routing key.
    if (this.keyGroups.mustHold && caller.place === undefined && !opRule(op.kind).isRouted)
      this.#hold(call);
    else this.#route(call);
    return call;
  }

  #hold(call: OpCall): void {
    const start = (): void => {
      if (call.isSettled) return;
      call.resubmit(++this.#lastPosition, this.keyGroups.current);
      this.#route(call);
    };
    this.keyGroups.hold(start, call.caller.deadlineMs, call);
  }

  #route(call: OpCall): void {
    if (call.isForAll) call.start = () => this.#fanOut(call);
    this.#lanes.push(call);
    this.#sweeper.start(call.caller.deadlineMs);
  }

  keepPlace({ caller, op, position }: OpCall): OpCall {
    // A placeholder needs no deadline: its owner releases it when the last op has settled.
    const holder = { ...idleCaller, footprint: caller.footprint };
    const place = new OpCall(holder, op, 0, position + 0.5);
    place.isPlace = true;
    this.#ledger.accept(place);
    this.#lanes.order.keep(place);
    return place;
  }

  leavePlace(place: OpCall): void {
    this.#ledger.written(place, 0, false);
  }

  sentAlone(call: OpCall): void {
    if (call.isWaiting && !call.isSettled) this.#ledger.sealed(call);
  }

  settleAlone(call: OpCall, failure?: Failure): void {
    if (failure === undefined) this.#ledger.written(call, 0, false);
    else this.#ledger.failed(call, failure);
    if (this.#state === 'closing') this.#scheduleFlush();
  }

  beginSequence(): boolean {
    if (this.#state !== 'open') return false;
    this.#sequences += 1;
    return true;
  }

  endSequence(): void {
    this.#sequences -= 1;
    if (this.#state === 'closing') this.#scheduleFlush();
  }

  abort(call: OpCall, reason: string): void {
    this.#leased.fail(call, 'UNKNOWN_OUTCOME', reason);
    if (call.isSettled) return;
    this.#hasAborted = true;
    this.#sweeper.start(0);
    const isUnknown = (call.isWrite || opRule(call.op.kind).isRemoval) && !call.isWaiting;
    this.#ledger.failed(
      call,
      isUnknown
        ? {
            code: 'UNKNOWN_OUTCOME',
            message: `${reason}; the write may still take effect`,
            outcome: 'unknown',
          }
        : { code: 'ABORTED', message: reason, outcome: 'notCommitted' },
    );
    for (const part of this.#readParts.get(call) ?? []) this.abort(part, reason);
  }

  dropAbandonedWrites(reason: string): void {
    for (const lane of this.#lanes.all) lane.writes.dropAbandoned(reason);
  }

  failsFast(key: string): boolean {
    const { clock } = this.#ports;
    return this.#circuits.rejectsAny(clock) && this.#circuits.of(this.groupOf(key)).rejects(clock);
  }

  groupOf(key: string): number {
    return this.#lanes.routes?.groupOfSlot(this.keyGroups.current.slotOfText(key)) ?? 0;
  }

  poll(routingKey: string, wait: CommandWait, done: (response: PollResponse) => void): number {
    const group = this.#lanes.routes?.groupOf(routingKey) ?? 0;
    const link = this.#links.route(group);
    if (link?.hello === undefined) {
      done(this.#links.rejection() === undefined ? 'failed' : 'rejected');
    } else if (link.hello.servesWaits !== true) {
      done('rejected');
    } else {
      const id = this.#context.nextTransmission();
      const sentMs = this.#ports.clock.nowMs();
      const transmission = { id, owner: pollOwner(done), batch: undefined, bytes: 0, sentMs };
      link.poll(waitBatch(wait, routingKey, group, id), transmission);
    }
    return group;
  }

  servesWaits(): boolean {
    const { ready } = this.#links;
    return ready.length > 0 && ready.every(({ hello }) => hello?.servesWaits === true);
  }

  principal(): string | undefined {
    const { ready } = this.#links;
    const principal = ready[0]?.hello?.principal;
    return ready.every(({ hello }) => hello?.principal === principal) ? principal : undefined;
  }

  onClosing(run: () => void): void {
    this.#onClosing.push(run);
  }

  onRebuilt(run: () => void): void {
    this.#onRebuilt.push(run);
  }

  hasRoom(bytes: number): boolean {
    const { limitedOps, waitingOps, waitingBytes } = this.#ledger;
    const { waitingOpsMax, waitingBytesMax } = this.#options;
    if (waitingOps === 0) return true;
    return limitedOps < waitingOpsMax && waitingBytes + chargeOf({ bytes }) <= waitingBytesMax;
  }

  onceRoom(deadlineMs: number, run: (hasRoom: boolean) => void): void {
    this.#roomWaiters.add(deadlineMs, run);
    this.#sweeper.start(deadlineMs);
  }

  onceReady(run: () => void): () => void {
    if (this.#links.ready.length > 0) run();
    else {
      this.#onReady.add(run);
      this.#sweeper.start();
    }
    return () => this.#onReady.delete(run);
  }

  onStatus(listener: (event: StatusEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  pausedUntilMs(address: string): number {
    const link = this.#links.byAddress.find((one) => one.address === address);
    return link?.pausedUntilMs ?? Number.NEGATIVE_INFINITY;
  }

  missedRecovery(history: NodeHistory): string | undefined {
    return this.#history.missedRecovery(history);
  }

  status(): ClientStatus {
    const mismatches = this.#mismatches.all;
    return {
      clusterId: this.#links.clusterId === '' ? undefined : this.#links.clusterId,
      nodes: this.#links.byAddress.map((node) => ({
        address: node.address,
        state: node.kind,
        nodeId: node.hello?.nodeId,
      })),
      ...(mismatches.length > 0 && { mismatches }),
      leaders: this.#leaders.all().map(({ group, term, nodeId }) => ({
        group,
        term,
        nodeId: nodeId === '' ? undefined : nodeId,
      })),
      topology: this.#topology,
      openOps: this.#ledger.openOps,
      waitingOps: this.#ledger.waitingOps,
    };
  }

  rejection(): LinkFailure | undefined {
    return this.#links.rejection();
  }

  lastFailure(): LinkFailure | undefined {
    return this.#lastFailure;
  }

  close(done: () => void): void {
    if (this.#state === 'closed') {
      done();
      return;
    }
    this.#onClosed.push(done);
    if (this.#state === 'closing') return;
    this.keyGroups.release();
    this.#state = 'closing';
    for (const run of this.#onClosing) run();
    const { scheduler } = this.#ports;
    this.#closeTimer = scheduler.schedule(this.#options.closeTimeoutMs, () => {
      this.#reentrancyGuard.run(() => this.#finishClose());
    });
    this.#lanes.beginClose();
    this.#scheduleFlush();
  }

  #accept(caller: Caller, op: Op, index: number, place = caller.place, isPart = false): OpCall {
    const position = place === undefined ? ++this.#lastPosition : Math.floor(place.position);
    const call = new OpCall(caller, op, index, position, this.keyGroups.current, isPart);
    this.#ledger.accept(call);
    this.#coalescer.called(caller.deadlineMs);
    return call;
  }

  #fanOut(call: OpCall): void {
    const lanes = this.#lanes;
    if (call.op.kind === 'scan' || call.op.kind === 'count') this.#readParts.set(call, []);
    queryGroups(call, this.#ledger, {
      routes: lanes.routes!,
      order: lanes.order,
      leased: this.#leased,
      keyGroups: this.keyGroups,
      routingKeys: this.#routingKeys,
      // A proxy session's hello may announce neither feature, but its node runs this release.
      runsCommands: () => this.#runsCommands || call.caller.isUnordered === true,
      send: (caller, op, group) => {
        const place = call.isWrite && op.kind === call.op.kind ? call : undefined;
        const part = this.#accept(caller, op, group, place, true);
        this.#readParts.get(call)?.push(part);
        lanes.push(part);
      },
      submit: (caller, op) => void this.submit(caller, op, 0),
      sendInOrder: (caller, op) => lanes.push(this.#accept(caller, op, 0)),
      afterEarlierWrites: (then) => {
        const caller: Caller = {
          ...idleCaller,
          deadlineMs: call.caller.deadlineMs,
          footprint: { access: 'fence', scope: call.scope, keys: [], slots: [] },
          onWritten: () => then(),
          onFailed: (_, error) => then(error),
        };
        const fence = this.#accept(caller, opFor.has(call.op.key), 0, call, true);
        fence.start = () => this.#ledger.written(fence, 0, false);
        lanes.push(fence);
      },
    });
  }

  /** Returns the reason to reject an op at submission, if there is one. */
  #reject(call: OpCall, followsBacklog: boolean): Failure | undefined {
    const outcome = 'notCommitted' as const;
    if (this.#state === 'closed' || (this.#state === 'closing' && !call.caller.isInSequence))
      return { code: 'CLOSED', message: 'the client is closed', outcome };
    const rejected = this.#links.rejection();
    const error = rejected === undefined ? validateOp(call.op) : { ...rejected, outcome };
    // A request with `Caller.onTurn` may have its own credentials, and the node validates it.
    if (error !== undefined && !call.isAlone) return error;
    const { limitedOps, waitingBytes } = this.#ledger;
    const { waitingOpsMax, waitingBytesMax } = this.#options;
    const isFull = limitedOps > waitingOpsMax || waitingBytes > waitingBytesMax;
    // Ops with a `place` bypass the limit: the queued calls may be waiting for that placeholder.
    if (isFull && !followsBacklog && !call.caller.place && !call.caller.exceedsQueue) {
      const message = `more than ${waitingOpsMax} ops or ${waitingBytesMax} bytes are queued`;
      return { code: 'RESOURCE_EXHAUSTED', message, outcome, limit: 'QUEUE_FULL' };
    }
    if (!this.#circuits.mayBreak) return undefined;
    call.circuit = this.#circuits.of(this.#lanes.groupFor(call));
    return call.circuit.take(this.#ports.clock, this.#lastFailure);
  }

  #laneContext(): LaneContext {
    const { clock, scheduler, random } = this.#ports;
    return {
      clock,
      scheduler,
      random,
      options: this.#options,
      ledger: this.#ledger,
      batcher: new Batcher(this.#ledger),
      limits: () => this.#limits,
      batchBytesMax: () => this.#batchBytesMax,
      route: (group) => this.#links.route(group),
      routeRead: (group) => this.#links.routeRead(group),
      routeStale: () => this.#links.routeStale(),
      joinRound: (group, link) => this.#links.joinRound(group, link),
      termOf: (group) => this.#leaders.termOf(group),
      nextTransmission: () => {
        this.#lastTransmission += 1;
        return this.#lastTransmission;
      },
      wake: (group) => {
        const lane = this.#lanes.at(group);
        if (lane !== undefined) this.#wakeLane(lane);
      },
      moved: (redirects, from) => this.#lanes.moved(redirects, from),
      leased: (group, index) => this.#leased.note(group, index),
      mayRequeue: (call) => this.#lanes.order.mayRequeue(call),
      hasRoom: (group, link, bytes) => {
        if (link.hasRoom(bytes)) return true;
        const lane = this.#lanes.at(group);
        if (lane === undefined || lane.isBlocked) return false;
        lane.isBlocked = true;
        this.#blocked.push(lane);
        return false;
      },
    };
  }

  #wakeLane(lane: GroupLane): void {
    if (!lane.isWoken) {
      lane.isWoken = true;
      this.#woken.push(lane);
    }
    if (!this.#isFlushScheduled) this.#scheduleFlush();
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled || this.#state === 'closed') return;
    this.#isFlushScheduled = true;
    const { scheduler } = this.#ports;
    const flush = (): void => this.#reentrancyGuard.run(() => this.#flush());
    // With several groups, defer the flush so that it covers the responses from all nodes.
    if (scheduler.soon !== undefined && this.#lanes.all.length === 1) scheduler.soon(flush);
    else scheduler.defer(flush);
  }

  /**
   * Sends the queued calls of every group that has work. Runs when the current callback or event
   * loop iteration ends.
   */
  #flush(): void {
    this.#isFlushScheduled = false;
    if (this.#state === 'closed') return;
    const nowMs = this.#ports.clock.nowMs();
    if (this.#coalescer.holds(this.#ledger, this.#lanes.all.length)) {
      if (hasFewReads(this.#ledger)) for (const lane of this.#woken) lane.pumpReads(nowMs);
      this.#links.confirmer.send(nowMs);
      return;
    }
    this.#lanes.release();
    const lanes = this.#woken;
    this.#woken = [];
    // Rotate which group sends first, because it may use up a shared connection's capacity.
    const start = this.#lastTransmission % Math.max(1, lanes.length);
    for (let step = 0; step < lanes.length; step++) {
      const lane = lanes[(start + step) % lanes.length];
      if (lane === undefined) continue;
      lane.isWoken = false;
      lane.pump(nowMs);
    }
    this.#links.confirmer.send(nowMs);
    this.#maybeFinishClose();
  }

  #wakeBlocked(): void {
    const lanes = this.#blocked;
    if (lanes.length === 0) return;
    this.#blocked = [];
    for (const lane of lanes) {
      lane.isBlocked = false;
      this.#wakeLane(lane);
    }
  }

  #wakeAll(): void {
    for (const lane of this.#lanes.all) this.#wakeLane(lane);
  }

  #onNodeReady(node: NodeLink, hello: ServerHello): void {
    this.#limits = hello.limits;
    this.#runsCommands ||= hello.servesWaits === true || hello.acceptsMixedBatches === true;
    const bytes = this.#links.ready.map((other) => other.hello?.bytesMax ?? Infinity);
    this.#batchBytesMax = Math.min(BATCH_BYTES_TARGET, hello.limits.batchBytesMax, ...bytes);
    // Adopt the hash now. Otherwise nearly every call is redirected until the topology arrives.
    if (hello.usesRedisHash && this.#topology === undefined) {
      this.keyGroups.learn(this.keyGroups.latest.text, 'redis');
    }
    this.#lanes.onHello(hello);
    this.#emit({ kind: 'connected', address: node.address, nodeId: hello.nodeId });
    this.#wakeAll();
    const waiting = [...this.#onReady];
    this.#onReady.clear();
    for (const run of waiting) run();
  }

  #onNodeDown(node: NodeLink, { code, httpCode, message }: LinkFailure): void {
    this.#lastFailure = { code, httpCode, message: `${node.address}: ${message}` };
    this.#emit({ kind: 'disconnected', address: node.address, code, message });
    this.#failRejected();
    this.#wakeAll();
    const { clusterId, followRebuilds } = this.#options;
    const mayFollow = followRebuilds && !clusterId && this.#state === 'open';
    if (mayFollow && this.#links.clusterId !== '' && this.#links.isClusterReplaced)
      this.#startOver();
  }

  /**
   * Discards all state about the cluster, including sessions, and connects as a new client would.
   */
  #startOver(): void {
    this.keyGroups.release();
    this.#links.stop();
    const lanes = this.#lanes;
    this.#lanes = new Lanes(this.#context);
    this.#leaders = new LeaderTable();
    this.#circuits = new CircuitBreakers(this.#options.breakAfterMs);
    this.#history.leaveCluster();
    this.#leased.forgetIndexes();
    this.#links = this.#newLinks();
    this.#woken = [];
    this.#blocked = [];
    this.#topology = undefined;
    this.#lastFailure = undefined;
    this.keyGroups.learn('');
    for (const call of evacuate(lanes, this.#ledger)) this.#route(call);
    for (const run of this.#onRebuilt) run();
    this.#links.start(this.#options.endpoints);
  }

  /** Fails all waiting calls if no node accepts this client's credentials. */
  #failRejected(): void {
    const rejection = this.#links.rejection();
    if (rejection === undefined) return;
    const { code, message } = rejection;
    this.#lanes.failAll(code, message);
  }

  #onPush(push: GroupLeader): void {
    if (!this.#leaders.observe(push)) return;
    this.#coalescer.forgetQueues();
    this.#links.learnLeader(push);
    this.#lanes.at(push.group)?.onLeader(push.term);
    const { group, term, nodeId } = push;
    this.#emit({ kind: 'leader', group, term, nodeId });
  }

  #onTopology(announced: Topology): void {
    const { keyGroups = '', leaders, members, replicas, slots, usesRedisHash } = announced;
    this.#lanes.onTopology(announced);
    this.keyGroups.learn(keyGroups, usesRedisHash ? 'redis' : 'murmur3');
    const topology = { members, leaders, replicas, slots: slotRanges(slots) };
    if (JSON.stringify(topology) === JSON.stringify(this.#topology)) return;
    this.#topology = topology;
    this.#emit({ kind: 'topology', topology });
  }

  /** Notifies the listeners asynchronously, so that one that throws cannot interrupt the core. */
  #emit(event: StatusEvent): void {
    for (const listener of this.#listeners) this.#ports.scheduler.defer(() => listener(event));
  }

  #releaseRoom(): void {
    if (!this.#roomWaiters.isEmpty && this.hasRoom(0)) this.#roomWaiters.release();
  }

  /**
   * The periodic check for expired deadlines and unresponsive connections. It replaces per-op
   * timers.
   */
  #sweep(): void {
    const nowMs = this.#ports.clock.nowMs();
    for (const node of this.#links.all) node.takeDue(nowMs);
    const hasAborted = this.#hasAborted;
    this.#hasAborted = false;
    this.#lanes.sweep(nowMs, hasAborted, (call) => this.#expireUnrouted(call));
    this.#roomWaiters.expire(nowMs);
    this.#circuits.look(nowMs);
    const isAwaited = this.#onReady.size > 0;
    const hasSpares = this.#links.sweep(nowMs, this.#ledger.openOps > 0 || isAwaited);
    this.#maybeFinishClose();
    if (this.#ledger.openOps > 0 || this.#hasAborted || hasSpares || isAwaited)
      this.#sweeper.start();
  }

  #expireUnrouted(call: OpCall): void {
    const isConnected = this.#links.ready.length > 0;
    const reason = isConnected ? undefined : this.#lastFailure;
    const cause = isConnected
      ? 'the call waited for earlier calls or a moving key'
      : reason?.message;
    const message = `no node responded before the deadline${cause ? ` (${cause})` : ''}`;
    const code = reason?.code === 'CLUSTER_MISMATCH' ? reason.code : 'DEADLINE_EXCEEDED';
    this.#ledger.failed(call, { code, message, outcome: 'notCommitted' });
  }

  #maybeFinishClose(): void {
    if (this.#state !== 'closing' || this.#ledger.openOps + this.#sequences > 0) return;
    if (this.#leased.size + this.leases.openCount > 0) return;
    const canSend = this.#links.ready.length > 0;
    if (!canSend || this.#lanes.all.every((lane) => lane.isClosed)) this.#finishClose();
  }

  #finishClose(): void {
    for (const node of this.#links.all) node.takeDue(Infinity);
    if (this.#state === 'closed') return;
    this.#lanes.failAll('CLOSED', 'the client was closed before a response arrived');
    this.#leased.close();
    this.#state = 'closed';
    const { scheduler } = this.#ports;
    if (this.#closeTimer !== undefined) scheduler.cancel(this.#closeTimer);
    this.#coalescer.end();
    this.#sweeper.stop();
    this.#links.stop();
    this.#onReady.clear();
    const waiting = this.#onClosed;
    this.#onClosed = [];
    for (const run of waiting) run();
  }
}

interface CapacityWaiter {
  readonly deadlineMs: number;
  run(hasRoom: boolean): void;
}

/** Backpressure: callbacks that wait until the core can accept more ops. */
class CapacityWaiters {
  readonly #scheduler: Scheduler;
  #waiting: CapacityWaiter[] = [];

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(deadlineMs: number, run: (hasRoom: boolean) => void): void {
    this.#waiting.push({ deadlineMs, run });
  }

  /** Wakes all waiters, because capacity is available. */
  release(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { run } of waiting) this.#scheduler.defer(() => run(true));
  }

  expire(nowMs: number): void {
    const late = this.#waiting.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    if (late.length === 0) return;
    this.#waiting = this.#waiting.filter(({ deadlineMs }) => deadlineMs > nowMs);
    for (const { run } of late) this.#scheduler.defer(() => run(false));
  }
}

/** Returns the failure if the op is invalid, so that it need not be sent. */
function validateOp({ keepTtl, key, kind, noTtl, ttlMs }: Op): Failure | undefined {
  const outcome = 'notCommitted' as const;
  const isEveryKey = key === '' && opRule(kind).isRange;
  const rejection = isEveryKey ? undefined : validateKey(key);
  if (rejection !== undefined) {
    return { code: errorCodeOf(rejection.code), message: rejection.message, outcome };
  }
  if (!Number.isSafeInteger(ttlMs) || ttlMs < 0 || (keepTtl && (ttlMs > 0 || noTtl))) {
    const message = 'ttlMs must be an integer of at least 1 and cannot be combined with keepTtl';
    return { code: 'INVALID_ARGUMENT', message, outcome };
  }
  return undefined;
}
