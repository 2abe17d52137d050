/** Evaluates Redis commands against the in-memory node's store, as a leader does. */
import {
  type BatchEnvelope,
  type Bytes,
  bytesOfBinary,
  Code,
  type CommandRequest,
  commandLimitMs,
  type DecodedOp,
  decodeCommandRequest,
  encodeCommandResult,
} from '@cashe/codec';
import {
  type EvaluatedRequest,
  Evaluator,
  exceedsTime,
  LimitError,
  type LoadObserver,
  overTime,
  type RequestContext,
  SkippedSlots,
  type WatchedKeys,
  type WorkLimit,
} from '@cashe/commands';
import type { KeyChanges } from '@cashe/host/blocking';
import { LuaEngine } from '@cashe/lua';
import { encodeOutcomes, type StateMachine } from '@cashe/store';
import type { TestChannels } from './channels.js';

export class TestCommands {
  readonly #store: StateMachine;
  readonly #bytesMax: number;
  readonly #loads: LoadObserver;
  readonly #channels: TestChannels;
  /**
   * The Unix time at which the cluster's clock read 0. Commands derive the Unix time from it, so
   * advancing the test's clock advances their time too.
   */
  readonly #wallOffsetMs = Date.now();
  /** For Redis WATCH: a unique token per watched key, which is removed when the key changes. */
  readonly #stamps = new Map<Bytes, Bytes>();
  /** Lua starts with the first script. There is no log for `redis.log` to write to. */
  readonly #scripts = new LuaEngine(() => undefined);
  #stampCount = 0;

  constructor(
    store: StateMachine,
    changes: KeyChanges,
    unitBytesMax: number,
    channels: TestChannels,
    loads: LoadObserver,
  ) {
    this.#loads = loads;
    this.#channels = channels;
    this.#store = store;
    this.#bytesMax = unitBytesMax;
    changes.listen((kind, key) => {
      if (kind === 'flush') this.#stamps.clear();
      else this.#stamps.delete(key);
    }, true);
  }

  /** Returns the encoded result of a `query` op. */
  query(op: DecodedOp, clusterTimeMs: number): Uint8Array {
    const caller = { authorizer: undefined, isReadOnly: true };
    const evaluated = this.#evaluate(
      this.#evaluator(clusterTimeMs),
      requestOf(op),
      caller,
      this.#bytesMax,
    );
    return bytesOfBinary(encodeCommandResult(evaluated));
  }

  /**
   * Evaluates a batch of `execute` ops (Redis write commands). Returns their encoded replies and
   * writes, which the caller must apply as the next log entry.
   */
  round(
    envelope: BatchEnvelope,
    ops: readonly (DecodedOp | undefined)[],
    clusterTimeMs: number,
    admits: RequestContext['admits'],
  ): Uint8Array {
    // Do not evaluate a duplicate or rejected batch. The store produces its response on apply.
    if (!this.#store.admitRound().admits(envelope)) return encodeOutcomes([]).bytes;
    const evaluator = this.#evaluator(clusterTimeMs);
    const caller = { authorizer: undefined, isReadOnly: false, admits };
    let bytesLeft = this.#bytesMax;
    const skipped = new SkippedSlots();
    const outcomes = encodeOutcomes(
      ops.map((op) => {
        if (op === undefined) return { code: Code.TOO_LARGE, group: 0, result: '', changes: [] };
        const request = requestOf(op);
        if (skipped.skips(request)) return { code: Code.OK, group: 0, result: '', changes: [] };
        const evaluated = this.#evaluate(evaluator, request, caller, bytesLeft);
        skipped.evaluated(request, evaluated);
        bytesLeft -= evaluated.bytes;
        const result = encodeCommandResult(evaluated);
        return { code: Code.OK, group: 0, result, changes: evaluated.changes };
      }),
    );
    // Subscribers get the messages asynchronously, and so after the entry has been applied.
    this.#channels.publish(evaluator.publications);
    evaluator.takeSpeculation()?.settle(true);
    return outcomes.bytes;
  }

  #evaluate(
    evaluator: Evaluator,
    request: CommandRequest,
    caller: RequestContext,
    bytesLeft: number,
  ): EvaluatedRequest {
    return evaluator.evaluate(request, caller, {
      bytesLeft,
      replyBytesLeft: bytesLeft,
      unitBytesMax: this.#bytesMax,
      isOverdue: () => false,
      workLimit: timeLimit(commandLimitMs(this.#store.settings())),
    });
  }

  #evaluator(clusterTimeMs: number): Evaluator {
    const { defaultTtlMs, valueBytesMax } = this.#store.settings();
    return new Evaluator({
      view: this.#store.keyView(clusterTimeMs, this.#store.hints),
      wallOffsetMs: this.#wallOffsetMs,
      defaultTtlMs,
      valueBytesMax,
      ownsSlot: undefined,
      onSpannedSlots: undefined,
      scripts: this.#scripts,
      watches: this.#watches,
      loads: this.#loads,
      backlog: this.#backlog,
      wantsEvents: this.#channels.wantsEvents,
      subscribers: (channel, isSharded) => this.#channels.count(channel, isSharded),
      random: Math.random,
      looked: () => undefined,
    });
  }

  readonly #backlog = { fillsCache: false };

  readonly #watches: WatchedKeys = {
    register: (key) => {
      const stamp = this.#stamps.get(key) ?? String(++this.#stampCount);
      this.#stamps.set(key, stamp);
      return stamp;
    },
    stateOf: (key, stamp) => (this.#stamps.get(key) === stamp ? 'unchanged' : 'changed'),
  };
}

/**
 * Gives every command the long budget at once. Only its counted work is limited, so that a test's
 * result does not depend on the speed of the machine.
 */
function timeLimit(msMax: number): WorkLimit {
  return {
    check: (_unit, steps, pendingSteps) => {
      if (exceedsTime(msMax, 0, steps, pendingSteps)) throw new LimitError(overTime(msMax));
    },
  };
}

function requestOf({ bytes, valueStart, valueEnd }: DecodedOp): CommandRequest {
  return decodeCommandRequest(bytes, valueStart, valueEnd);
}
