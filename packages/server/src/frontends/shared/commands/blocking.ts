/**
 * Blocking commands, on the node that the client is connected to. A blocked command alternates
 * between a non-blocking attempt and a long poll on the shard's leader, which says when to try
 * again. See docs/internals.md#blocking-commands.
 */
import {
  type Bytes,
  binaryOfText,
  Code,
  type CommandArgs,
  type CommandUnit,
  type CommandWait,
  Consistency,
  decodeReply,
  encodeCommandWait,
  encodeReply,
  errorReply,
  isArrayReply,
  OpsEncoder,
  type Origin,
  opFor,
  type Protocol,
  type ReadResponse,
  RoutingKeys,
  unitOf,
  type ValueType,
  WAIT_KEYS_MAX,
} from '@cashe/codec';
import { asWoken, type Blocking, type Command, resolveCommand } from '@cashe/commands';
import { type Calls, type Clock, Quotas, type Scheduler, type TimerHandle } from '@cashe/host';

interface BlockingRequest {
  readonly origin: Origin;
  readonly database: number;
  readonly protocol: Protocol;
  readonly args: CommandArgs;
  /**
   * Runs a unit exactly once, and reports a failure as an error reply. `isRetryable` means that the
   * cluster was unavailable and the unit certainly did not run. `mayPop` is set if the leader has
   * woken the client to take an element.
   */
  execute(
    unit: CommandUnit,
    done: (reply: Bytes, isRetryable?: boolean) => void,
    mayPop: boolean,
  ): void;
  /** Receives the encoded reply. */
  done(reply: Bytes): void;
}

export interface BlockedCall {
  /**
   * Ends the call because the client has left. `done` is called only if an attempt in flight still
   * returns something, which a client that has closed only its own side can receive.
   */
  cancel(): void;
  /**
   * Ends the wait with `reply`, or like a timeout. An attempt in flight finishes first, and its
   * result takes precedence. Returns false if the call has already ended.
   */
  unblock(reply?: Bytes): boolean;
}

interface BlockingOptions {
  readonly calls: Pick<Calls, 'read' | 'groupsWith' | 'onLeader'>;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly scheduler: Pick<Scheduler, 'after'>;
  /** Distinguishes this process's waiters from those of all others. */
  readonly processId: string;
  readonly blockedMax?: number;
}

/**
 * Maximum blocked commands per node. Each one's long poll is a call forwarded to the leader, so
 * this is half the limit on calls forwarded to one peer.
 */
const BLOCKED_MAX = 2048;
/** Maximum total size of the arguments of a blocked command. */
const ARGUMENT_BYTES_MAX = 64 * 1024;
const WAIT_MS = 4000;
/** The deadline of a poll: the longest wait plus the round trip. */
const POLL_MS = 6000;
const RETRY_MS = 50;
/**
 * After this many failed polls in a row, the command is run again, which reports any lasting error.
 */
const FAILURES_PER_ATTEMPT = 20;
const NULL_REPLIES: ReadonlySet<Bytes> = new Set(['_\r\n', '*-1\r\n', '$-1\r\n']);
/** Errors of a poll that no retry can fix. */
const LASTING: ReadonlySet<Code> = new Set([
  Code.INVALID_ARGUMENT,
  Code.TOO_LARGE,
  Code.RESOURCE_EXHAUSTED,
]);

/** Whether the command may block, so that `BlockingCommands.run` must run it. */
export function mayBlock(args: CommandArgs): boolean {
  const command = resolveCommand(args);
  if (typeof command === 'string' || command.blocking === undefined) return false;
  return command.group !== 'stream' || args.some((arg) => /^block$/i.test(arg));
}

/** What the blocked calls of a node share. */
interface Shared extends BlockingOptions {
  readonly quotas: Quotas;
  readonly routingKeys: RoutingKeys;
  readonly waiting: Set<Call>;
  newId(): Bytes;
}

export class BlockingCommands {
  readonly #shared: Shared;
  #lastId = 0;

  constructor(options: BlockingOptions) {
    this.#shared = {
      ...options,
      quotas: new Quotas('blockedCalls', () => options.blockedMax ?? BLOCKED_MAX),
      routingKeys: new RoutingKeys(),
      waiting: new Set(),
      newId: () => `${options.processId}.${++this.#lastId}`,
    };
    options.calls.onLeader(({ group }) => {
      for (const call of this.#shared.waiting) call.leaderChanged(group);
    });
  }

  /** The number of commands that are waiting. */
  get blockedCount(): number {
    return this.#shared.waiting.size;
  }

  run(request: BlockingRequest): BlockedCall {
    const call = new Call(this.#shared, request);
    call.start();
    return call;
  }
}

class Call implements BlockedCall {
  readonly #shared: Shared;
  readonly #request: BlockingRequest;
  #args: CommandArgs;
  /** What to wait for. Undefined until the command has run once and found no data. */
  #wait: CommandWait | undefined;
  #timeoutReply: Bytes = '';
  /** The reads of `Blocking.pin`, whose replies are not for the client. */
  #pinReads: readonly CommandArgs[] | undefined;
  /**
   * Set on a timeout or an unblock. Its reply is sent unless a run of the command that is still in
   * flight returns data.
   */
  #ending: { readonly reply: Bytes | undefined } | undefined;
  #isExecuting = false;
  #isOver = false;
  /** The group of the latest poll. */
  #group: number | undefined;
  /** Identifies the poll whose response still matters. */
  #pollNumber = 0;
  #failures = 0;
  #timeout: TimerHandle | undefined;
  #retry: TimerHandle | undefined;

  constructor(shared: Shared, request: BlockingRequest) {
    this.#shared = shared;
    this.#request = request;
    this.#args = request.args;
  }

  start(): void {
    const startedMs = this.#shared.clock.nowMs();
    this.#execute(unitOf(this.#args), (reply) => {
      const command = resolveCommand(this.#args);
      const isEmpty = typeof command !== 'string' && NULL_REPLIES.has(reply);
      const blocking = isEmpty ? command.blocking?.(this.#args) : undefined;
      if (isEmpty && blocking !== undefined) this.#block(command, blocking, startedMs);
      else this.#finish(reply);
    });
  }

  cancel(): void {
    this.#finish(undefined);
  }

  unblock(reply?: Bytes): boolean {
    if (this.#isOver) return false;
    this.#ending ??= { reply };
    if (!this.#isExecuting) this.#hasEnded();
    return true;
  }

  /**
   * Restarts the poll, because a partitioned former leader would not respond before the deadline.
   */
  leaderChanged(group: number): void {
    if (group === this.#group && !this.#isExecuting) this.#restartPoll(0);
  }

  #block(command: Command, blocking: Blocking, startedMs: number): void {
    const { clock, scheduler, quotas, waiting, newId } = this.#shared;
    const { origin, database, protocol } = this.#request;
    const { keys, consumes, group, timeoutMs, timeoutReply, pin } = blocking;
    this.#timeoutReply = encodeReply(timeoutReply, protocol);
    if (this.#hasEnded()) return;
    const bytes = this.#args.reduce((sum, arg) => sum + arg.length, 0);
    if (keys.length > WAIT_KEYS_MAX || bytes > ARGUMENT_BYTES_MAX) {
      const limits = `${WAIT_KEYS_MAX} keys and ${ARGUMENT_BYTES_MAX} bytes of arguments`;
      this.#fail(`a command that waits may have at most ${limits}`);
      return;
    }
    if (!quotas.take(origin, 1)) {
      this.#fail(quotas.rejection, 'TRYAGAIN');
      return;
    }
    waiting.add(this);
    const type = typeOf(command);
    this.#wait = { id: newId(), database, keys, type, consumes, group, waitMs: WAIT_MS };
    if (timeoutMs > 0) {
      const leftMs = Math.max(0, startedMs + timeoutMs - clock.nowMs());
      this.#timeout = scheduler.after(leftMs, () => this.unblock());
    }
    if (pin === undefined) {
      this.#poll();
      return;
    }
    const isTransaction = pin.reads.length > 1;
    this.#pinReads = pin.reads;
    this.#execute({ commands: pin.reads, isTransaction, watches: [] }, (encoded) => {
      if (encoded.startsWith('-')) {
        this.#finish(encoded);
        return;
      }
      const reply = decodeReply(encoded);
      this.#args = pin.argsFrom(isTransaction && isArrayReply(reply) ? reply : [reply]);
      if (!this.#hasEnded()) this.#poll();
    });
  }

  #execute(
    unit: CommandUnit,
    done: (reply: Bytes, isRetryable: boolean) => void,
    mayPop: boolean = false,
  ): void {
    this.#isExecuting = true;
    const onReply = (reply: Bytes, isRetryable: boolean = false): void => {
      this.#isExecuting = false;
      if (!this.#isOver) done(reply, isRetryable);
      else if (unit.commands !== this.#pinReads && !NULL_REPLIES.has(reply))
        this.#request.done(reply);
    };
    this.#request.execute(unit, onReply, mayPop);
  }

  /** With `isNamed`, the leader holds an element for this waiter and must recognize its pop. */
  #attempt(isNamed: boolean = false): void {
    const onReply = (reply: Bytes, isRetryable: boolean): void => {
      if (!isRetryable && !NULL_REPLIES.has(reply)) this.#finish(reply);
      else if (this.#hasEnded()) return;
      else if (isRetryable || this.#failures > 0) this.#restartPoll(RETRY_MS);
      else this.#poll();
    };
    const isWoken = this.#failures === 0;
    const args = isNamed ? asWoken(this.#wait!.id, this.#args) : this.#args;
    this.#execute(unitOf(args), onReply, isWoken && this.#wait!.consumes);
  }

  #poll(): void {
    const { calls, routingKeys } = this.#shared;
    const wait = this.#wait!;
    const groups = calls.groupsWith(routingKeys.ofKey(wait.keys[0]!));
    // During a split, either of two groups may own the key.
    if (this.#group === undefined || this.#failures > 0) {
      this.#group = groups[this.#failures % groups.length] ?? 0;
    }
    const number = ++this.#pollNumber;
    this.#send(this.#group, wait, (response) => {
      if (number === this.#pollNumber) this.#onResponse(response);
    });
  }

  #onResponse(response: ReadResponse): void {
    const [result] = response.results;
    const { code, message } = response.code === Code.OK && result !== undefined ? result : response;
    if (code === Code.UNSPECIFIED || code === Code.OK) {
      this.#failures = 0;
      if (result?.found === true) this.#attempt(result.value.length > 0);
      else this.#poll();
    } else if (LASTING.has(code)) {
      this.#fail(message, code === Code.RESOURCE_EXHAUSTED ? 'TRYAGAIN' : 'ERR');
    } else if (++this.#failures % FAILURES_PER_ATTEMPT === 0 || code === Code.PERMISSION_DENIED) {
      // Running the command again yields the proper error: NOPERM, or CROSSSLOT after a split.
      this.#attempt();
    } else {
      this.#restartPoll(RETRY_MS);
    }
  }

  /** Polls again after a wake-up may have been lost. */
  #restartPoll(delayMs: number): void {
    const { scheduler, newId } = this.#shared;
    this.#pollNumber++;
    this.#retry?.cancel();
    // The leader wakes a non-consuming waiter (XREAD) only once per change, and that wake-up may be
    // lost. A new waiter id makes the leader check the keys again.
    if (this.#wait?.consumes === false) this.#wait = { ...this.#wait, id: newId() };
    this.#retry = scheduler.after(delayMs, () => this.#poll());
  }

  #send(group: number, wait: CommandWait, done: (response: ReadResponse) => void): void {
    const { calls, routingKeys } = this.#shared;
    const encoder = new OpsEncoder();
    encoder.add(opFor.query(routingKeys.ofKey(this.#wait!.keys[0]!), encodeCommandWait(wait)));
    const batch = {
      kind: 'read',
      transmission: 0,
      group,
      session: 0,
      afterSequence: 0,
      consistency: Consistency.LINEARIZABLE,
      remainingMs: POLL_MS,
      ops: encoder.finish(undefined),
    } as const;
    calls.read(batch, this.#request.origin, done);
  }

  /** Finishes the call if its wait is over. */
  #hasEnded(): boolean {
    if (this.#ending !== undefined) this.#finish(this.#ending.reply ?? this.#timeoutReply);
    return this.#isOver;
  }

  #fail(message: string, prefix = 'ERR'): void {
    const error = errorReply(binaryOfText(`${prefix} ${message}`));
    this.#finish(encodeReply(error, this.#request.protocol));
  }

  #finish(reply: Bytes | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#pollNumber++;
    this.#timeout?.cancel();
    this.#retry?.cancel();
    if (this.#shared.waiting.delete(this)) this.#shared.quotas.give(this.#request.origin, 1);
    if (this.#group !== undefined) {
      // An empty key list removes this waiter from the leader's queue. The leader can then wake the
      // next waiter at once, without waiting for this one to poll again.
      this.#send(this.#group, { ...this.#wait!, keys: [] }, () => undefined);
    }
    if (reply !== undefined) this.#request.done(reply);
  }
}

function typeOf({ group }: Command): ValueType {
  if (group === 'sorted-set') return 'zset';
  return group === 'stream' ? 'stream' : 'list';
}
