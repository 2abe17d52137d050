/** Evaluates Redis commands against the in-memory node's store, as a leader does. */
import {
  type BatchEnvelope,
  type Bytes,
  binaryOf,
  bytesOfBinary,
  Code,
  type DecodedOp,
  decodeCommandRequest,
  encodeCommandResult,
} from '@cashe/codec';
import { type EvaluatedRequest, Evaluator, type WatchedKeys } from '@cashe/commands';
import { encodeOutcomes, type RecencyHints, type StateMachine } from '@cashe/store';

/** Room in an entry for everything but the commands' replies and effects. */
const FRAMING_BYTES = 64 * 1024;

export class TestCommands {
  readonly #store: StateMachine;
  readonly #hints: RecencyHints;
  readonly #bytesMax: number;
  /** Unix time at cluster time 0, so that advancing the test's clock advances both. */
  readonly #wallOffsetMs = Date.now();
  /** The stamp of each key that has not changed since a client watched it. */
  readonly #stamps = new Map<Bytes, Bytes>();
  #stampCount = 0;

  constructor(store: StateMachine, hints: RecencyHints, entryBytesMax: number) {
    this.#store = store;
    this.#hints = hints;
    this.#bytesMax = entryBytesMax - FRAMING_BYTES;
    store.listenToKeys((_kind, { bytes, keyStart, keyEnd }) => {
      if (this.#stamps.size > 0) this.#stamps.delete(binaryOf(bytes, keyStart, keyEnd));
    });
  }

  /** Returns the encoded result of a `query` op. */
  query(op: DecodedOp, clusterTimeMs: number): Uint8Array {
    const evaluated = this.#evaluate(this.#evaluator(clusterTimeMs), op, true, this.#bytesMax);
    return bytesOfBinary(encodeCommandResult(evaluated));
  }

  /** Returns the outcomes of a batch of `execute` ops, which the next entry must carry. */
  round(
    envelope: BatchEnvelope,
    ops: readonly (DecodedOp | undefined)[],
    clusterTimeMs: number,
  ): Uint8Array {
    // The store responds to a retried or rejected batch by itself.
    if (!this.#store.admitRound().admits(envelope)) return encodeOutcomes([]);
    const evaluator = this.#evaluator(clusterTimeMs);
    let bytesLeft = this.#bytesMax;
    return encodeOutcomes(
      ops.map((op) => {
        if (op === undefined) return { code: Code.TOO_LARGE, group: 0, result: '', changes: [] };
        const evaluated = this.#evaluate(evaluator, op, false, bytesLeft);
        bytesLeft -= evaluated.bytes;
        const result = encodeCommandResult(evaluated);
        return { code: Code.OK, group: 0, result, changes: evaluated.changes };
      }),
    );
  }

  #evaluate(
    evaluator: Evaluator,
    { bytes, valueStart, valueEnd }: DecodedOp,
    isReadOnly: boolean,
    bytesLeft: number,
  ): EvaluatedRequest {
    return evaluator.evaluate(
      decodeCommandRequest(bytes, valueStart, valueEnd),
      { authorizer: undefined, isReadOnly },
      {
        bytesLeft,
        replyBytesLeft: bytesLeft,
        unitBytesMax: this.#bytesMax,
        isOverdue: () => false,
      },
    );
  }

  #evaluator(clusterTimeMs: number): Evaluator {
    const { defaultTtlMs, valueBytesMax } = this.#store.settings();
    return new Evaluator({
      view: this.#store.keyView(clusterTimeMs, this.#hints),
      wallOffsetMs: this.#wallOffsetMs,
      defaultTtlMs,
      valueBytesMax,
      ownsSlot: undefined,
      onSpannedSlots: undefined,
      scripts: undefined,
      watches: this.#watches,
      wantsEvents: false,
      subscribers: () => 0,
      random: Math.random,
      looked: () => undefined,
    });
  }

  readonly #watches: WatchedKeys = {
    register: (key) => {
      const stamp = this.#stamps.get(key) ?? String(++this.#stampCount);
      this.#stamps.set(key, stamp);
      return stamp;
    },
    isUnchanged: (key, stamp) => this.#stamps.get(key) === stamp,
  };
}
