/** Evaluates the read-only Redis commands of one read, which need no log entry. */
import {
  allocate,
  binaryOfReply,
  Code,
  type CommandRequest,
  type DecodedOp,
  encodeQueryResult,
  type Origin,
  type QueryResult,
  type ReadResult,
  type ReplyMemory,
} from '@cashe/codec';
import { type Evaluator, firstKeyOf, type RequestContext } from '@cashe/commands';
import {
  type AccessGuard,
  type LongRun,
  makeRoomToCopy,
  type NodeMemory,
  type Queries,
  type StoreView,
} from '@cashe/host/executor';
import { dryRun } from './dry-run.js';
import { usesVersions } from './read-versions.js';
import { type ReplicaCommands, requestOf } from './replica-commands.js';
import type { SharedEvaluator } from './shared-evaluator.js';
import { BatchBudget } from './work-budget.js';

interface Owner {
  readonly access: AccessGuard;
  readonly commands: ReplicaCommands;
  readonly nodeMemory: NodeMemory;
  readonly sharedEvaluator: SharedEvaluator;
  readonly store: StoreView;
}

/**
 * Converts request bytes into work steps (about 0.2 µs each), for the cost of decoding. The rate is
 * that of a request made of many tiny commands.
 */
const DECODED_BYTES_PER_STEP = 8;
const noValue: Uint8Array = new Uint8Array(0);

export class BatchQueries implements Queries {
  needsLongRun = false;
  readonly #commands: ReplicaCommands;
  readonly #nodeMemory: NodeMemory;
  readonly #evaluator: Evaluator;
  readonly #caller: RequestContext;
  readonly #budget: BatchBudget;
  /** The long run that these commands may use. */
  readonly #longRun: LongRun | undefined;
  readonly #firstStep: number;
  readonly #clusterTimeMs: number;
  #decodedBytes = 0;
  #drySteps = 0;

  /** `stale` reads cannot wait, so they have only the short budget. */
  constructor(
    { access, commands, nodeMemory, sharedEvaluator, store }: Owner,
    clusterTimeMs: number,
    origin: Origin,
    run: LongRun | 'stale' | undefined,
  ) {
    const { unitBytesMax } = commands;
    this.#commands = commands;
    this.#nodeMemory = nodeMemory;
    this.#clusterTimeMs = clusterTimeMs;
    this.#evaluator =
      run === 'stale'
        ? commands.evaluator(clusterTimeMs, store.hints)
        : sharedEvaluator.at(clusterTimeMs);
    this.#firstStep = this.#evaluator.steps;
    this.#caller = {
      authorizer: access.authorizer(origin),
      principal: origin.principal,
      isReadOnly: true,
    };
    this.#longRun = run !== 'stale' && run?.isFree === true ? run : undefined;
    const limit = run === 'stale' ? undefined : commands.workLimit(origin, this.#longRun);
    this.#budget = new BatchBudget(this.#evaluator, commands, unitBytesMax, unitBytesMax, limit);
  }

  get steps(): number {
    const evaluated = this.#evaluator.steps - this.#firstStep + this.#drySteps;
    return evaluated + this.#decodedBytes / DECODED_BYTES_PER_STEP;
  }

  get metUnloggedExpiry(): boolean {
    return this.#evaluator.metUnloggedExpiry;
  }

  /** A dry run needs a write buffer of its own, and takes the rest of the batch's budget. */
  #predict(request: CommandRequest): QueryResult {
    const evaluator = this.#commands.dryEvaluator(this.#clusterTimeMs);
    const { unitBytesMax: bytes, workLimit } = this.#budget;
    const budget = new BatchBudget(evaluator, this.#commands, bytes, bytes, workLimit);
    const result = dryRun(evaluator, request, this.#caller, budget);
    this.#drySteps += evaluator.steps;
    this.#budget.exhaust();
    return result;
  }

  #evaluate(request: CommandRequest, memory: ReplyMemory | undefined): QueryResult {
    if (request.isDryRun) return this.#predict(request);
    const evaluated = this.#evaluator.evaluate(request, this.#caller, this.#budget, false, memory);
    // The node starts a long run only if no unit has a reply and this read has not had one yet.
    // Otherwise the client resends the remaining units.
    const isStuck = evaluated.needsLongRun && evaluated.replies.length === 0;
    if (isStuck && this.#longRun === undefined) this.needsLongRun = true;
    makeRoomToCopy(this.#nodeMemory, evaluated.bytes);
    this.#commands.evaluated(request, evaluated.replies.length);
    if (this.#evaluator.publications.length > 0) this.#showCalls();
    if (!usesVersions(request) || this.metUnloggedExpiry) return evaluated;
    const result = { ...evaluated, replies: evaluated.replies.map(binaryOfReply) };
    return this.#commands.versions.serve(request, result, this.#commands.nowMs());
  }

  /** Sends MONITOR the calls of read-only scripts, unless the read will be evaluated again. */
  #showCalls(): void {
    const calls = this.#evaluator.takePublications().filter(({ kind }) => kind === 'call');
    if (!this.needsLongRun && !this.metUnloggedExpiry) this.#commands.publish(calls);
  }

  /** Serves a `query` op. If its request was not encoded, neither is its result. */
  serve(op: DecodedOp): ReadResult {
    if (op.request !== undefined && op.bytes.length === 0) {
      const found = this.#commands.ownsKey(firstKeyOf(op.request), op.request.database);
      if (!found || this.#commands.postpones(op.request))
        return resultOf(Code.WRONG_GROUP, '', noValue, 0);
      const commands = this.#evaluate(op.request, op.request.replyMemory);
      return Object.assign(resultOf(Code.UNSPECIFIED, '', noValue, 0), { commands });
    }
    const owner = this.#commands.otherOwnerOf(op);
    if (owner !== undefined) return resultOf(Code.WRONG_GROUP, '', noValue, owner);
    if (this.needsLongRun || this.#budget.isOverdue()) {
      return resultOf(Code.RETRY, 'the batch has used its work budget: retry this op', noValue, 0);
    }
    this.#decodedBytes += op.valueEnd - op.valueStart;
    const request = requestOf(op);
    if (request === undefined) {
      return resultOf(Code.INVALID_ARGUMENT, 'malformed command request', noValue, 0);
    }
    const keyOwner = this.#commands.otherOwnerOf(op, request);
    if (keyOwner !== undefined) return resultOf(Code.WRONG_GROUP, '', noValue, keyOwner);
    const result = encodeQueryResult(this.#evaluate(request, allocate));
    return resultOf(Code.UNSPECIFIED, '', result, 0);
  }
}

function resultOf(code: Code, message: string, value: Uint8Array, revision: number): ReadResult {
  const found = code === Code.UNSPECIFIED;
  return { found, value, revision, version: 0, ttlMs: undefined, code, message };
}
