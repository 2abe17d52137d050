/** One client connection: its state, and the loop that turns its input into replies in order. */

import {
  type Bytes,
  type CommandArgs,
  type EncodedReply,
  encodeReply,
  errorReply,
  type Origin,
  type Protocol,
  type Reply,
} from '@cashe/codec';
import { errorText } from '@cashe/codec/failures';
import { CommandError, isWrite, resolveCommand, unknownCommand, wrongArity } from '@cashe/commands';
import {
  type Authenticated,
  type ClientSocket,
  GIVE_UP_MS_MIN,
  type Hang,
  type TrafficMeter,
} from '@cashe/frontend';
import type { HostPort } from '@cashe/frontend/address';
import { realClock } from '@cashe/frontend/system';
import { ANONYMOUS } from '@cashe/host';
import { Backlog, BUFFERED_BYTES_MAX } from './backlog.js';
import {
  type Client,
  type ConnectionCommand,
  type Later,
  noSubscriptions,
  type ReplyMode,
  type Responder,
  type SubscriptionCounts,
  timingOf,
} from './client.js';
import type { ClusterMap } from './cluster/cluster-map.js';
import { Redirects } from './cluster/redirects.js';
import { encodeError, tooLarge } from './error-replies.js';
import { isCeleryLock } from './housekeeping.js';
import { isOutageError, LOADING } from './outages.js';
import { ProtocolError, RequestParser, TOO_LARGE } from './parser.js';
import { type DeferredCommand, PendingUnit } from './pending-unit.js';
import { Pipeline } from './pipeline.js';
import type { PipelineOwner } from './pipeline-owner.js';
import type { PortState } from './port-state.js';
import { isClusterClient, isRedisPy, resentBy, withoutResend } from './resends.js';
import type { Route, Routes } from './routes.js';
import type { SharedBulk } from './shared-bulk.js';
import { SocketOutput } from './socket-output.js';
import type { CommandStatistics } from './statistics.js';
import type { ClientTracking } from './tracking/client-tracking.js';
import type { Transaction, Watches } from './transaction.js';

/**
 * A connection yields to the event loop after this much work. Each command that this node runs
 * itself counts 1, plus 1 for every WORK_BYTES of its reply.
 */
const WORK_MAX = 128;
const WORK_BYTES = 256;
/**
 * The unsent messages that a connection may have while its output is full. The output may be full
 * of the connection's own large replies, or because of other clients, so the client may still be
 * reading.
 */
const FULL_PUSH_BYTES_MAX = 1024 * 1024;
/** Commands such as SUBSCRIBE run without a work budget, so their size must bound their work. */
const LOCAL_BYTES_MAX = 4 * 1024 * 1024;
const ABANDONED =
  'TRYAGAIN this node hung or was delayed, and the client seems to have left, so nothing more ran';

export class Connection implements Client, PipelineOwner {
  readonly id: number;
  readonly socket: ClientSocket;
  readonly port: PortState;
  readonly routes: Routes<Connection>;
  readonly pipeline: Pipeline;
  /** The certificate's principal, or the anonymous one. */
  readonly peer: Origin;
  readonly openedMs: number = realClock.nowMs();
  /**
   * Set if this node reports itself as that primary's replica. The role is fixed for the
   * connection, so that a leader transfer does not make a client stop writing.
   */
  readonly primary: HostPort | undefined;
  /** Both are set on the cluster port. */
  readonly clusterMap: ClusterMap | undefined;
  readonly redirects: Redirects | undefined;
  hasAskedInfo = false;
  hasAskedNodes = false;
  hasAskedCluster = false;
  isReadOnly = false;
  /** Whether the connection has ever sent a blocking command. */
  isWorker = false;
  /** The INFO commands that have run since the connection was last idle. */
  burstInfoCount = 0;
  caller: Authenticated;
  protocol: Protocol = 2;
  database = 0;
  subscriptionCounts: SubscriptionCounts = noSubscriptions;
  replyMode: ReplyMode = 'on';
  unblock: Client['unblock'] = undefined;
  name: Bytes = '';
  libraryName: Bytes = '';
  libraryVersion: Bytes = '';
  lastCommand = 'NULL';
  activeMs: number = this.openedMs;
  inputSinceMs: number = this.openedMs;
  transaction: Transaction | undefined = undefined;
  watches: Watches | undefined = undefined;
  tracking: ClientTracking | undefined = undefined;
  readonly #meter: TrafficMeter;
  readonly #parser: RequestParser;
  readonly #output: SocketOutput;
  readonly #flush = this.guarded<void>(() => this.#output.flush());
  /** A command that this node runs itself, held until all earlier commands have their replies. */
  #held: { readonly local: ConnectionCommand<Connection>; readonly args: CommandArgs } | undefined;
  /** True while a command that this node runs itself has started but not replied. */
  #isWaiting = false;
  /** The counters of the command that this node has last started itself. */
  #running: CommandStatistics | undefined;
  #closeHooks: Set<() => void> | undefined;
  /** The close hooks have run, so a waiting command may never reply. */
  #isAbandoned = false;
  /**
   * Before it closes, a `retiring` connection still reads an open MULTI up to its EXEC. A `closing`
   * one parses no more commands.
   */
  #state: 'open' | 'retiring' | 'closing' | 'closed' = 'open';
  /** A reply was withheld, so the client would take any later one for it. */
  #hasHungUp = false;
  /** Whether the latest data command did so. A SCRIPT LOAD that follows is for that command. */
  #releasesCeleryLock = false;
  #hasInputEnded = false;
  /** Set while all commands wait after a hang of the node. */
  #backlog: Backlog | undefined;
  /** Resumes a paused connection, in case its request gets stuck. */
  #stuckTimer: NodeJS.Timeout | undefined;
  /** The client has given up and left, so none of its commands may start or be sent again. */
  #isDeserted = false;
  /** Stays true after RESET, because the replies to earlier commands may still be unsent. */
  #wasAuthenticated = false;
  #chargedBytes = 0;
  /** An upper bound on the part of the unsent output that came from `push`. */
  #pushedBytes = 0;
  #isOverQuota = false;
  /** The error of a partly received command. The writes that directly follow get it too. */
  #uploadError: Bytes | undefined;
  #work = 0;
  #isScheduled = false;
  #isRunning = false;
  #mustRunAgain = false;

  constructor(socket: ClientSocket, peer: Origin, port: PortState, routes: Routes<Connection>) {
    this.id = port.idBase + ++port.connectionCount;
    this.socket = socket;
    this.peer = peer;
    this.port = port;
    this.clusterMap = port.clusterMapAt(socket.localPort);
    this.redirects = this.clusterMap && new Redirects(this.clusterMap, this);
    this.primary = this.clusterMap ? undefined : port.followedPrimary?.();
    this.routes = routes;
    this.caller = { ok: true, origin: peer, tokenSha256: undefined };
    this.pipeline = new Pipeline(this);
    this.#parser = new RequestParser(port.requestBytesMax);
    this.#meter = port.dispatcher.clients.open('redis', this);
    this.#output = new SocketOutput(socket, port, this.#meter, {
      onRoom: () => this.resume(),
      onDropped: () => this.#dropSlowReader(),
    });
    socket.on(
      'data',
      this.guarded((chunk: Buffer | string) => this.#onData(chunk)),
    );
    socket.on(
      'end',
      this.guarded(() => this.#onInputEnded()),
    );
    socket.on('timeout', () => this.#dropSlowReader());
    socket.on(
      'close',
      this.guarded(() => this.#onClosed()),
    );
  }

  get origin(): Origin {
    return this.caller.origin;
  }

  get isAuthenticated(): boolean {
    return !this.port.needsAuthentication || this.origin.principal !== ANONYMOUS;
  }

  get isOnSentinelPort(): boolean {
    return this.port.modeAt(this.socket.localPort) === 'sentinel';
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** The connection takes no more commands, although its socket may still be open. */
  get isClosing(): boolean {
    return this.#state === 'closing' || this.#state === 'closed';
  }

  get subscriptions(): number {
    const { channel, pattern, shard } = this.subscriptionCounts;
    return channel + pattern + shard;
  }

  get inputBytes(): number {
    const queued = (this.transaction?.heldBytes ?? 0) + (this.watches?.bytes ?? 0);
    return this.#parser.heldBytes + this.pipeline.heldBytes + queued;
  }

  get hasRequestInFlight(): boolean {
    return this.pipeline.hasRequestInFlight;
  }

  get hasMoreCommands(): boolean {
    if (!this.#acceptsCommands) return false;
    return !this.#parser.isIdle || this.#held !== undefined || this.transaction !== undefined;
  }

  get isMuted(): boolean {
    return this.replyMode !== 'on';
  }

  get isWritingToOneShard(): boolean {
    return this.pipeline.hasWrites && !this.port.isSharded;
  }

  get pendingCount(): number {
    return this.pipeline.length;
  }

  get outputBytes(): number {
    return this.#output.bytes;
  }

  /** How many bytes of replies may be built now. One more reply may always be tried. */
  get replyRoom(): number {
    return this.#output.room;
  }

  /**
   * Whether the reply to a read may be written. If not, the caller drops it and keeps the command
   * pending. The connection resumes once there is memory for the reply.
   */
  admit(replyBytes: number): boolean {
    return this.#output.admit(replyBytes);
  }

  write(replies: EncodedReply): void {
    if (!this.#hasHungUp) this.#output.add(replies);
  }

  dueError(reply: Bytes, isHousekeeping: boolean): Bytes {
    const shown = this.#hasHungUp ? '' : this.#shownError(reply, isHousekeeping);
    this.#hasHungUp = shown === '';
    this.#work += reply.length / WORK_BYTES;
    return shown;
  }

  /** Starts to close the connection in place of an error. The earlier replies are still sent. */
  withhold(reply: Bytes): void {
    if (this.#state !== 'closed') this.#state = 'closing';
    this.port.outages.noteWithheld(this, reply);
    if (this.isWorker) this.port.outages.noteDroppedWorker(this);
  }

  /** Returns '' if the error is withheld. */
  #shownError(reply: Bytes, isHousekeeping: boolean): Bytes {
    const { outageMode, outages } = this.port;
    if (this.clusterMap !== undefined || !isOutageError(reply)) return reply;
    if (outages.isLoading && reply.startsWith('-TRYAGAIN') && !isClusterClient(this)) {
      return `-LOADING ${reply.slice(1)}`;
    }
    if (outageMode !== 'disconnect' && (!isHousekeeping || isClusterClient(this))) return reply;
    this.withhold(reply);
    return '';
  }

  #appendError(reply: Bytes): void {
    if (!this.isMuted) this.pipeline.append(this.#shownError(reply, false));
  }

  push(message: Bytes, last?: SharedBulk): void {
    if (this.#state === 'closed') return;
    const output = this.#output;
    const { pushBytesMax } = this.port.limits;
    const bytesMax = output.isFull ? Math.min(pushBytesMax, FULL_PUSH_BYTES_MAX) : pushBytesMax;
    this.#pushedBytes = Math.min(this.#pushedBytes, output.bytes);
    if (this.#pushedBytes > bytesMax) {
      this.#dropSlowReader();
      return;
    }
    this.#pushedBytes += message.length + (last?.bytes.length ?? 0);
    output.add(message);
    if (last !== undefined) output.addShared(last);
    this.#schedule();
  }

  execute(
    commands: readonly CommandArgs[],
    done: (reply: Bytes) => void,
    hasLongDeadline: boolean = false,
  ): void {
    const unit = new PendingUnit(commands.length !== 1);
    unit.hasLongDeadline = hasLongDeadline;
    for (const args of commands) {
      const command = resolveCommand(args);
      if (typeof command === 'string') {
        done(encodeError(command));
        return;
      }
      unit.add(command, args, this.port.scripts);
    }
    unit.done = this.guarded(done);
    this.pipeline.add(unit);
    this.resume();
  }

  onClose(hook: () => void): () => void {
    this.#closeHooks ??= new Set();
    this.#closeHooks.add(hook);
    return () => this.#closeHooks?.delete(hook);
  }

  runCloseHooks(): void {
    const hooks = this.#closeHooks ?? [];
    this.#closeHooks = undefined;
    for (const hook of hooks) this.guarded<void>(hook)();
  }

  /** Closes the connection once the commands that it has parsed have their replies. */
  close(): void {
    if (this.#state !== 'closed') this.#state = 'closing';
    this.resume();
  }

  /** Like `close`, but first finishes a transaction that is being queued. */
  retire(): void {
    if (this.#state === 'open') this.#state = 'retiring';
    this.resume();
  }

  /** Runs a connection command. `done` gets its encoded reply or error once, now or later. */
  call(
    local: ConnectionCommand<Connection>,
    args: CommandArgs,
    done: (reply: Bytes) => void,
  ): void {
    let result: Reply | Later;
    try {
      result = local.run(this, args);
    } catch (error) {
      result = this.#errorReply(local.name, error);
    }
    if (typeof result === 'function') this.#start(local.name, result, done);
    else done(encodeReply(result, this.protocol));
  }

  whenDue(later: Later): Later {
    return (responder) => {
      const name = this.lastCommand;
      this.#defer(false, (done) => this.#start(name, later, done));
      responder.replyEncoded('');
    };
  }

  /** Wraps a callback, so that an exception in it closes this connection and reaches no caller. */
  guarded<Value>(callback: (value: Value) => void): (value: Value) => void {
    return (value) => {
      try {
        callback(value);
      } catch (error) {
        this.crash(error);
      }
    };
  }

  crash(error: unknown): void {
    this.#logBug(this.lastCommand, error);
    this.#state = 'closed';
    this.socket.destroy();
  }

  /** Makes all the progress that is possible now. Callbacks may call it while it runs. */
  resume(): void {
    this.#run(false);
  }

  #run(isAfterInput: boolean): void {
    this.#mustRunAgain = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      while (this.#mustRunAgain) {
        this.#mustRunAgain = false;
        const isHeld = this.#holdsAfterHang();
        if (!isHeld) this.#writeDue();
        if (this.#hasHungUp || this.#isDeserted) this.pipeline.dropUnsent();
        const isStarved = !isHeld && this.#parse();
        if (isAfterInput && this.#output.isDeferrable) this.port.deferredWrites.add(this.#flush);
        else this.#output.flush();
        const mustWait = this.#output.isFull || this.#output.isWaiting;
        if (!isHeld && (!mustWait || this.#state === 'closed')) this.pipeline.send();
        if (this.#state !== 'closed') this.#settle(isStarved);
      }
    } catch (error) {
      this.crash(error);
    } finally {
      this.#isRunning = false;
    }
  }

  #onData(chunk: Buffer | string): void {
    this.port.statistics.inputBytes += chunk.length;
    this.port.statistics.reads += 1;
    this.#meter.receivedBytes += chunk.length;
    if (this.isClosing) return;
    this.activeMs = realClock.nowMs();
    if (this.#parser.isIdle) this.inputSinceMs = this.activeMs;
    if (this.pipeline.length === 0 && this.#parser.isIdle) this.burstInfoCount = 0;
    if (this.redirects !== undefined && this.#parser.heldBytes === 0) this.redirects.startBurst();
    if (this.#uploadError !== undefined && this.#parser.isIdle) this.#uploadError = undefined;
    this.#parser.push(typeof chunk === 'string' ? chunk : chunk.toString('latin1'));
    this.#run(true);
  }

  #onInputEnded(): void {
    const hasGivenUp = !this.#holdsAfterHang() && this.#isStuck;
    this.#hasInputEnded = true;
    if (hasGivenUp) this.#desert();
    this.resume();
  }

  /** Whether the client has waited so long for a reply that it may give up. */
  get #isStuck(): boolean {
    return !this.isMuted && this.pipeline.waitedMs >= GIVE_UP_MS_MIN;
  }

  /** Whether a write is in flight whose client may have left during a hang. Starts to find out. */
  hasWriteInDoubt(): boolean {
    if (!this.pipeline.hasWrites || !this.hasRequestInFlight) return false;
    this.resume();
    return this.#backlog !== undefined;
  }

  #holdsAfterHang(): boolean {
    if (this.#backlog !== undefined) return true;
    if (this.#parser.isIdle && this.pipeline.length === 0 && this.#held === undefined) return false;
    const hang = this.#isDeserted ? undefined : this.port.dispatcher.takeHang(this);
    const needsNoReplies = this.#hasInputEnded || this.isMuted;
    if (hang === undefined || (hang === 'short' && needsNoReplies)) return false;
    this.#holdBacklog(hang);
    return true;
  }

  #holdBacklog(hang: Hang): void {
    this.#backlog = new Backlog({
      unparsedBytes: () => this.#parser.heldBytes,
      hasEnded: () => this.#hasInputEnded || this.isClosed,
      isPaused: () => this.socket.isPaused(),
      poll: () => this.port.dispatcher.pollSockets(),
    });
    void this.#backlog.isAwaited(hang).then(
      this.guarded((isAwaited) => {
        if (!isAwaited) this.#desert();
        this.#backlog = undefined;
        this.resume();
      }),
    );
  }

  #desert(): void {
    if (this.#isDeserted) return;
    const { hasMoreCommands, pendingCount, pipeline } = this;
    this.#isDeserted = true;
    pipeline.dropUnsent();
    // A client that has only closed its sending side still reads this.
    if (hasMoreCommands || pipeline.length < pendingCount) {
      this.#appendError(encodeError(ABANDONED));
    }
    this.close();
    pipeline.abort('the client has left', true);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#work = 0;
      this.resume();
    });
  }

  get #acceptsCommands(): boolean {
    return this.#state === 'open' || (this.#state === 'retiring' && this.transaction !== undefined);
  }

  /** This goes on after the socket has closed, because a deferred PUBLISH must not be lost. */
  #writeDue(): void {
    const { due } = this.pipeline;
    while (due.isReady && (!this.#output.isFull || this.isClosed)) {
      if (this.#work > WORK_MAX) {
        this.#schedule();
        return;
      }
      due.advance();
    }
  }

  /** Handles commands until one must wait. Returns true if the input ran out first. */
  #parse(): boolean {
    const { pipeline, port } = this;
    const parser = this.#parser;
    const { pendingCommandsMax, pendingBytesMax } = port.limits;
    while (!this.#isWaiting && this.#acceptsCommands && !this.#output.isFull) {
      if (this.#work > WORK_MAX) {
        this.#schedule();
        break;
      }
      if (this.#held !== undefined) {
        if (pipeline.length > 0) break;
        const { local, args } = this.#held;
        this.#held = undefined;
        this.#runLocal(local, args);
        continue;
      }
      if (pipeline.length >= pendingCommandsMax || pipeline.heldBytes >= pendingBytesMax) break;
      parser.commandBytesMax = port.requestBytesMax;
      if (this.replyMode === 'skipping') this.replyMode = 'on';
      parser.isAuthenticated = this.isAuthenticated;
      this.#wasAuthenticated ||= parser.isAuthenticated;
      const parsed = parser.next();
      if (parsed === undefined) return true;
      if (this.replyMode === 'skipNext') this.replyMode = 'skipping';
      if (parsed === TOO_LARGE) this.#reject(tooLarge('command', port), parser.skipped);
      else if (parsed instanceof ProtocolError) this.#onMalformed(parsed);
      else this.#dispatch(parsed);
    }
    return false;
  }

  #dispatch(args: CommandArgs): void {
    const route = this.routes.named(args[0]!);
    if (route === undefined) {
      this.#reject(unknownCommand(args), args);
      return;
    }
    const { local, command } = route;
    const rejection =
      this.#rejection(route, args) ??
      this.redirects?.errorFor(command, args, this.#parser.heldBytes === 0);
    this.lastCommand = route.definition.name;
    if (this.transaction === undefined) this.tracking?.startCommand(this.lastCommand);
    if (rejection !== undefined) {
      this.#reject(rejection, args);
      return;
    }
    if (this.port.outages.mustWait(this) && this.#turnsAway(route)) {
      this.#reject(LOADING, args);
      // The client may resend its whole pipeline, so the rest of that must not run.
      if (!this.port.outages.isLoading && this.hasMoreCommands) this.close();
      return;
    }
    const { monitors, statistics } = this.port;
    this.#meter.ops += 1;
    if (command?.isGlobal) this.#meter.noteCommand(this.lastCommand);
    statistics.commands += 1;
    route.statistics.calls += 1;
    if (monitors.clients.size > 0) monitors.show(this, this.lastCommand, args);
    if (this.transaction !== undefined && local?.inTransaction !== 'run') {
      this.#queue(this.transaction, route, args);
    } else if (command !== undefined && this.#needsLeader(route, args)) {
      const unit = new PendingUnit(false);
      unit.add(command, args, this.port.scripts);
      this.#releasesCeleryLock = unit.isScripting && isCeleryLock(unit.key);
      unit.heldBytes = this.#parser.lastBytes;
      unit.statistics = route.statistics;
      this.pipeline.add(unit);
    } else if (local !== undefined) {
      this.#running = route.statistics;
      // MULTI and EXEC are part of a transaction, which is ordered by its keys.
      if (local.inTransaction !== 'run') this.pipeline.fence();
      const timing = this.pipeline.length === 0 ? 'immediate' : timingOf(local, args, this);
      if (timing === 'immediate') this.#runLocal(local, args);
      else if (timing === 'alone') this.#held = { local, args };
      else
        this.#defer(
          command?.group === 'pubsub',
          this.#callTimed.bind(this, local, args, route.statistics),
        );
    }
  }

  /** Whether the command gets LOADING while its client must wait for this node. */
  #turnsAway({ command, local }: Route<Connection>): boolean {
    if (local?.name === 'ping') {
      return this.subscriptions === 0 && !this.isOnSentinelPort;
    }
    // RQ resumes its work without a PING. redis-py reports LOADING as a connection error.
    const usesData = (command !== undefined && local === undefined) || local?.name === 'watch';
    return usesData && isRedisPy(this) && !isClusterClient(this);
  }

  #needsLeader({ command, local }: Route<Connection>, args: CommandArgs): boolean {
    if (local === undefined || local.applies?.(args, this) === false) return true;
    return this.pipeline.publishesViaLeader && command?.group === 'pubsub';
  }

  #rejection(
    { definition, local, command }: Route<Connection>,
    args: CommandArgs,
  ): Bytes | undefined {
    const { arity, name } = definition;
    if (arity < 0 ? args.length < -arity : args.length !== arity) return wrongArity(name);
    const resolved = command?.subcommands && local === undefined ? resolveCommand(args) : command;
    if (typeof resolved === 'string') return resolved;
    if (!this.isAuthenticated && !local?.isAllowedUnauthenticated) {
      return 'NOAUTH Authentication required.';
    }
    if (this.#uploadError !== undefined && command !== undefined) {
      if (isWrite(command, args) || command.group === 'pubsub') return this.#uploadError;
    }
    const isLocalOnly = command === undefined || name === 'pubsub';
    if (isLocalOnly && this.#parser.lastBytes > LOCAL_BYTES_MAX) {
      return `ERR the arguments of '${name}' may have at most ${LOCAL_BYTES_MAX} bytes`;
    }
    if (this.subscriptions === 0 || this.protocol === 3 || local?.isAllowedSubscribed) {
      return undefined;
    }
    const allowed = '(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET';
    return `ERR Can't execute '${name}': only ${allowed} are allowed in this context`;
  }

  #queue(transaction: Transaction, route: Route<Connection>, args: CommandArgs): void {
    const { command, local } = route;
    transaction.unit?.sharesLatency(route.statistics);
    const error =
      command === undefined && local?.inTransaction !== 'queue'
        ? 'ERR Command not allowed inside a transaction'
        : transaction.queue(command, args, this.#parser.lastBytes, this.port);
    if (error === undefined) this.pipeline.append('+QUEUED\r\n');
    else this.#reject(error, args);
  }

  #runLocal(local: ConnectionCommand<Connection>, args: CommandArgs): void {
    this.#isWaiting = true;
    this.#callTimed(local, args, this.#running, this.#onLocalReply);
  }

  #defer(mayPublish: boolean, start: DeferredCommand['run']): void {
    const { isMuted, pipeline } = this;
    const statistics = this.#running;
    const isHousekeeping = this.#releasesCeleryLock && this.lastCommand === 'script';
    const run: DeferredCommand['run'] = (done) => {
      if (this.#hasHungUp) return done('');
      if (this.#isDeserted && mayPublish) return done(encodeError(ABANDONED));
      start((reply) => {
        if (!this.#count(reply, statistics) || isMuted) return done(reply);
        const isFollowed = pipeline.length > 1 || this.hasMoreCommands;
        done(this.dueError(isFollowed ? withoutResend(reply, this) : reply, isHousekeeping));
      });
    };
    pipeline.defer({ run, mayPublish, isMuted, heldBytes: this.#parser.lastBytes, after: '' });
  }

  #callTimed(
    local: ConnectionCommand<Connection>,
    args: CommandArgs,
    statistics: CommandStatistics | undefined,
    done: (reply: Bytes) => void,
  ): void {
    if (local.timing !== 'immediate') this.#work += 1;
    const startedMs = realClock.nowMs();
    this.call(local, args, done);
    if (statistics === undefined) return;
    const durationMs = realClock.nowMs() - startedMs;
    statistics.totalMs += durationMs;
    if (local.name !== 'exec') statistics.addLatency(durationMs);
  }

  /** Counts the reply of a command that this node has run. Returns whether it is an error. */
  #count(replies: Bytes, statistics: CommandStatistics | undefined): boolean {
    this.#work += replies.length / WORK_BYTES;
    if (!replies.startsWith('-')) return false;
    this.port.statistics.countError(replies);
    if (statistics !== undefined) statistics.failed += 1;
    return true;
  }

  readonly #onLocalReply = (replies: Bytes): void => {
    this.#isWaiting = false;
    const isError = this.#count(replies, this.#running);
    // After a failed WATCH, the transaction that follows does not run.
    const isFollowed = isError && this.hasMoreCommands && this.lastCommand !== 'watch';
    if (!isError) this.pipeline.append(replies);
    else this.#appendError(isFollowed ? withoutResend(replies, this) : replies);
    this.resume();
  };

  #start(name: string, later: Later, done: (reply: Bytes) => void): void {
    let hasReplied = false;
    const replyEncoded = this.guarded((replies: Bytes) => {
      if (hasReplied) return;
      hasReplied = true;
      done(replies);
    });
    const reply = this.guarded((one: Reply) => replyEncoded(encodeReply(one, this.protocol)));
    const responder: Responder = {
      reply,
      replyEncoded,
      fail: (error) => reply(this.#errorReply(name, error)),
    };
    try {
      later(responder);
    } catch (error) {
      responder.fail(error);
    }
  }

  #errorReply(name: string, error: unknown): Reply {
    if (error instanceof CommandError) return errorReply(error.message);
    this.#logBug(name, error);
    return errorReply('ERR internal error: see the log of this node');
  }

  #logBug(name: string, error: unknown): void {
    this.port.log.error('a Redis command failed', { name, error: errorText(error) });
  }

  /** `args` may be incomplete. */
  #reject(text: Bytes, args: CommandArgs): void {
    const reply = encodeError(text);
    this.#work += reply.length / WORK_BYTES;
    const route = this.routes.named(args[0] ?? '');
    if (route !== undefined) route.statistics.rejected += 1;
    const key = route?.command?.keys.first === 1 ? args[1] : undefined;
    this.port.limitLog.failed(reply, { command: route?.definition.name, key }, this.origin);
    this.port.statistics.countError(reply);
    this.transaction?.abort();
    this.#appendError(reply);
  }

  #onMalformed({ message }: ProtocolError): void {
    this.port.dispatcher.reporters?.rejected('malformed');
    this.pipeline.append(encodeError(message));
    this.close();
  }

  /** Applies backpressure, or closes the connection if it has nothing more to do. */
  #settle(isStarved: boolean): void {
    const { socket, port } = this;
    const hasHooks = this.#closeHooks !== undefined && this.#closeHooks.size > 0;
    const hasLeft = this.#hasInputEnded && (isStarved || (this.#isWaiting && hasHooks));
    if (hasLeft || !this.#acceptsCommands) {
      this.#state = 'closing';
      // The input is dropped now, but its end shows that the client has left.
      if (socket.isPaused()) socket.resume();
      this.#finish(hasHooks);
      return;
    }
    const isStranger = !this.#wasAuthenticated && !this.isAuthenticated;
    if (isStranger && this.#output.bytes > port.limits.freeBytes) {
      this.#dropSlowReader();
      return;
    }
    this.#chargeInput(isStarved);
    const mustPause = isStarved
      ? this.#isOverQuota && this.pipeline.length > 0
      : this.#isOverQuota || this.#hasEnoughInput();
    const bytes = this.inputBytes + this.#parser.expectedBytes;
    const hasTurn = port.dispatcher.largeInputs.reserve(this, bytes, port.largeBytesMax());
    if (mustPause || !hasTurn) socket.pause();
    else if (socket.isPaused()) socket.resume();
  }

  /** Behind a stuck request the node reads on, to see whether the client leaves. */
  #hasEnoughInput(): boolean {
    const { heldBytes } = this.#parser;
    if (this.#backlog !== undefined) return heldBytes > this.#backlog.bytesMax;
    if (heldBytes <= this.port.limits.unparsedBytesMax) return false;
    if (this.#isStuck) return heldBytes > BUFFERED_BYTES_MAX;
    if (!this.hasRequestInFlight) return true;
    this.#stuckTimer ??= setTimeout(() => {
      this.#stuckTimer = undefined;
      this.resume();
    }, GIVE_UP_MS_MIN / 2).unref();
    return true;
  }

  #chargeInput(isStarved: boolean): void {
    const { input, limits, dispatcher } = this.port;
    const growth = Math.max(0, this.inputBytes - limits.freeBytes) - this.#chargedBytes;
    if (growth === 0) return;
    this.#chargedBytes += growth;
    this.#isOverQuota = growth > 0 && !input.take(this.peer, growth);
    if (growth < 0) input.give(this.peer, -growth);
    if (!this.#isOverQuota) return;
    input.add(this.peer, growth);
    if (!isStarved || this.pipeline.length > 0) return;
    // The input quota is exceeded, and no request is in flight whose reply would free some of it.
    // Waiting cannot help, so fail the partly received command and any open transaction.
    dispatcher.reporters?.rejected('bytesInFlight');
    const error = `TRYAGAIN ${input.rejection}`;
    if (this.#parser.skip()) this.#rejectUpload(error);
    else this.transaction?.abort(error);
    this.resume();
  }

  /** The later commands are not known yet, but must not run if the client resends this command. */
  #rejectUpload(error: Bytes): void {
    const resent = resentBy(this);
    const isSafe = resent === 'nothing' || (resent === 'pipelines' && this.watches === undefined);
    if (isSafe && resent === 'pipelines') this.#uploadError = error;
    this.#reject(isSafe ? error : `NOTRUN ${error}`, this.#parser.skipped);
  }

  #finish(hasHooks: boolean): void {
    const { socket } = this;
    if (hasHooks) {
      this.#isAbandoned = true;
      this.runCloseHooks();
    }
    if (this.pipeline.length > 0 || (this.#isWaiting && !this.#isAbandoned)) return;
    this.#state = 'closed';
    this.#output.flush();
    // Keep reading: closing with unread input resets the connection, which can lose the replies.
    socket.resume().end();
    const linger = setTimeout(() => {
      if (socket.writableLength === 0) socket.destroy();
      else socket.setTimeout(this.port.portLimits.outputStallMs).pause();
      socket.once('finish', () => socket.destroy());
    }, this.port.limits.lingerMs);
    socket.once('close', () => clearTimeout(linger));
  }

  #dropSlowReader(): void {
    this.port.dispatcher.reporters?.rejected('slowReader');
    this.port.statistics.droppedReaders += 1;
    this.#state = 'closed';
    this.socket.destroy();
  }

  #onClosed(): void {
    this.#state = 'closed';
    this.#output.close();
    this.redirects?.heldMap.close();
    this.port.dispatcher.clients.close(this.#meter);
    if (this.#chargedBytes > 0) this.port.input.give(this.peer, this.#chargedBytes);
    this.#chargedBytes = 0;
    this.port.dispatcher.largeInputs.release(this);
    this.runCloseHooks();
    clearTimeout(this.#stuckTimer);
    if (this.#holdsAfterHang() || this.#isStuck) this.#desert();
    this.pipeline.dropUnsent();
    if (this.pipeline.due.isReady) this.resume();
  }
}
