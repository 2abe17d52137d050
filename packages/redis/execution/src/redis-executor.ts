/** Implements the host's `CommandExecutor`, which documents these members. */
import type { Code, DecodedOp, KeySpan, Origin, Reply, SpanId } from '@cashe/codec';
import type {
  CommandExecutor,
  ExecutorOwner,
  LongRun,
  NewExecutor,
  Queries,
  QueuedRead,
} from '@cashe/host/executor';
import type { CommandContext, CommandPorts } from './command-ports.js';
import { CommandReplica } from './command-replica.js';
import { isForLeader } from './commands/leader-queries.js';
import { BatchQueries } from './commands/queries.js';
import { RoundProposer } from './commands/round-proposer.js';
import { decodeCall, decoded, decodeId, encodeCall } from './transactions/messages.js';
import type { LocalReplica, Respond } from './transactions/span-role.js';

const CUT_TIMEOUT_MS = 5_000;

/** Returns what a node passes to its `Cluster` in order to serve Redis commands. */
export function redisExecutors(commands: CommandPorts): NewExecutor {
  return (replica, context) => new RedisExecutor(replica, { ...context, commands });
}

class RedisExecutor implements CommandExecutor {
  readonly replica: CommandReplica;
  readonly #context: CommandContext;
  readonly #rounds: RoundProposer;

  constructor(owner: ExecutorOwner, context: CommandContext) {
    const localReplica = (group: number): LocalReplica | undefined => {
      const executor = context.executorOf(group);
      return executor instanceof RedisExecutor ? executor.replica.spans.local : undefined;
    };
    this.replica = new CommandReplica(owner, { ...context, localReplica });
    this.#context = context;
    this.#rounds = new RoundProposer(this.replica, context, owner.proposer);
  }

  get hasCommands(): boolean {
    return this.#rounds.areDue;
  }

  get hasUnappended(): boolean {
    return this.#rounds.holdsLog;
  }

  get holdsLog(): boolean {
    return this.replica.spans.holdsLog;
  }

  get manyKeysAtMs(): number {
    return this.replica.commands.manyKeysAtMs;
  }

  step(): void {
    this.replica.spans.step();
  }

  propose(busySinceMs: number): void {
    this.#rounds.propose(busySinceMs);
  }

  reject(code: Code, message: string): void {
    this.#rounds.reject(code, message);
  }

  queries(clusterTimeMs: number, origin: Origin, run: LongRun | 'stale' | undefined): Queries {
    return new BatchQueries(this.replica, clusterTimeMs, origin, run);
  }

  needsLeader(op: DecodedOp): boolean {
    return isForLeader(op);
  }

  wait(read: QueuedRead): void {
    this.replica.commands.waiters.read(read);
  }

  abandonWaits(): void {
    this.replica.commands.waiters.abandon();
  }

  receive(message: Reply, deadlineMs: number, respond: Respond): void {
    const call = decoded(message, decodeCall);
    if (call === undefined) respond(undefined);
    else this.replica.spans.receive(call, deadlineMs, respond);
  }

  requestCut(done: (cut: SpanId | undefined) => void): void {
    this.#context.callLeader(0, encodeCall({ kind: 'cut' }), CUT_TIMEOUT_MS, (response) => {
      done(decoded(response, decodeId));
    });
  }

  restMs(nowMs: number): number {
    return this.replica.spans.pace.restMs(nowMs);
  }

  awaitsExpiry(key: KeySpan | undefined): boolean {
    return this.replica.commands.awaitsExpiry(key);
  }

  applied(): void {
    this.replica.commands.applied();
    this.replica.spans.observe();
  }

  tick(nowMs: number): void {
    const { commands, sharedEvaluator, spans } = this.replica;
    sharedEvaluator.release();
    this.#rounds.starts.pacing.tick();
    commands.tick(nowMs);
    spans.observe();
  }

  abandon(): void {
    this.replica.longWrites.abandon();
    this.replica.spans.abandon();
  }

  stepDown(): void {
    this.replica.commands.stepDown();
  }
}
