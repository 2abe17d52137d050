/** Runs a key-value op with an idempotency token at most once, and applies the `record` op. */
import {
  BINDING_ELSEWHERE,
  type Bytes,
  binaryOf,
  bytesOfBinary,
  Code,
  createReader,
  createWriter,
  type DecodedOp,
  decodeIdempotencyToken,
  decodeTransaction,
  encodeReply,
  exceptionFields,
  FeatureFormat,
  hashTag,
  type IdempotencyRecords,
  IdempotentWrite,
  idempotencyErrors,
  OP_RESULT_MARK,
  type OpException,
  overflowPool,
  RecordPool,
  resultBytesMax,
  writeOpException,
} from '@cashe/codec';
import type { Engine } from './engine/engine.js';
import type { Item } from './engine/pages.js';
import { NONE } from './engine/records.js';
import { valueBytesOf } from './engine/transaction.js';
import { exceptionOf } from './sessions/results.js';
import { readException } from './snapshot/format.js';

export class IdempotentOp {
  /**
   * Set if the op must not run: its first result, or an error. A successful one has the revision of
   * the first run, and takes no new one. Always set for a `record` op, which has nothing to run.
   */
  readonly response: OpException | undefined;
  readonly #engine: Engine;
  readonly #write: IdempotentWrite;
  #pool: RecordPool | undefined = RecordPool.ALLOWANCE;

  /** `format` is that of the op's log entry. */
  constructor(engine: Engine, principal: string, op: DecodedOp, index: number, format: number) {
    const token = decodeIdempotencyToken(op.idempotency!)!;
    const anchor = token.anchor || hashTag(binaryOf(op.bytes, op.keyStart, op.keyEnd));
    const write = new IdempotentWrite(recordsOf(engine), principal, { ...token, anchor });
    const isRecord = op.kind === 'record';
    this.#engine = engine;
    this.#write = write;
    // A Session client can choose its tokens, and so name a record with the other kind of result.
    if (write.isReused || write.result?.startsWith(OP_RESULT_MARK) === isRecord) {
      const message = idempotencyErrors.IDEMPOTENCY_KEY_REUSED;
      this.response = { index, code: Code.INVALID_ARGUMENT, message, revision: 0 };
    } else if (write.lacksBinding) {
      this.response = {
        index,
        code: Code.INVALID_ARGUMENT,
        message: BINDING_ELSEWHERE,
        revision: 0,
      };
    } else if (write.result !== undefined && isRecord) {
      const previous = { value: new Uint8Array(bytesOfBinary(write.result)), revision: 1 };
      this.response = { ...exceptionOf(index, Code.CONDITION_FAILED, 1), previous };
    } else if (write.result !== undefined) {
      const reader = createReader(bytesOfBinary(write.result), OP_RESULT_MARK.length);
      this.response = { ...readException(reader), index };
    } else if (isRecord && token.records === 'none') {
      this.response = exceptionOf(index, Code.NOT_FOUND, 0);
    } else {
      const message = this.#admit(op, format >= FeatureFormat.recordPools);
      if (message) this.response = { index, code: Code.RESOURCE_EXHAUSTED, message, revision: 0 };
      else if (isRecord) {
        write.record(encodeReply(binaryOf(op.value), 3), this.#pool);
        this.response = exceptionOf(index, Code.NOT_FOUND, 0);
      }
    }
  }

  /** Chooses the record's pool, or returns the reason why the result cannot be recorded. */
  #admit(op: DecodedOp, hasPools: boolean): string | undefined {
    const engine = this.#engine;
    const write = this.#write;
    const bytesLeft = (pool: RecordPool): number => engine.idempotency.bytesLeft(write.key, pool);
    const givenBytes = op.kind === 'record' ? op.valueEnd - op.valueStart : 0;
    const previousBytes = op.returnPrevious ? valueBytesOf(engine, op) : givenBytes;
    if (previousBytes > resultBytesMax(hasPools))
      return idempotencyErrors.IDEMPOTENCY_RESULT_TOO_LARGE;
    if (write.bytesFor(previousBytes) <= bytesLeft(RecordPool.ALLOWANCE)) return undefined;
    if (!hasPools) return idempotencyErrors.IDEMPOTENCY_MEMORY_FULL;
    const resultBytes = op.kind === 'transaction' ? readBytesOf(engine, op) : previousBytes;
    const isDeleted = op.kind === 'delete' && op.ifRevision === 0;
    const freedBytes = isDeleted ? valueBytesOf(engine, op) : givenBytes - op.value.length;
    this.#pool = overflowPool(
      { bytes: write.bytesFor(resultBytes), resultBytes, freedBytes, takesFromQueue: false },
      { bytesLeft, cacheBytes: engine.capacity.roomForRecords, reserveBytes: 0 },
    );
    return this.#pool === undefined ? idempotencyErrors.IDEMPOTENCY_MEMORY_FULL : undefined;
  }

  /** Called right after the op has run. One that found no room may be tried again. */
  record(result: OpException = succeeded): void {
    if (result.code === Code.RESOURCE_EXHAUSTED) return;
    const revision = result.code === Code.OK ? this.#engine.revision : result.revision;
    const writer = createWriter();
    writer.begin(1, (result.previous?.value ?? result.result)?.length);
    writeOpException(writer, exceptionFields({ ...result, index: 0, revision }));
    writer.end();
    this.#write.record(binaryOf(writer.finish()), this.#pool);
  }
}

const succeeded: OpException = { index: 0, code: Code.OK, message: '', revision: 0 };

/** The size of the stored values that a transaction may return. */
function readBytesOf(engine: Engine, op: DecodedOp): number {
  const { elseOps, ops } = decodeTransaction(op);
  const reads = [...ops, ...elseOps].filter(({ kind }) => kind === 'get');
  return reads.reduce((sum, read) => sum + valueBytesOf(engine, read), 0);
}

function recordsOf(engine: Engine): IdempotencyRecords {
  return {
    owns: (key) => engine.isForeign?.(itemOf(key, '')) !== true,
    get: (key) => {
      const record = engine.storedBinary(key);
      const isLive = record !== NONE && !engine.isExpired(record, engine.nowMs);
      return isLive ? binaryOf(engine.pages.valueOf(record)) : undefined;
    },
    put: (key, value, ttlMs) => engine.putIdempotencyRecord(itemOf(key, value), ttlMs),
  };
}

function itemOf(key: Bytes, value: Bytes): Item {
  const bytes = bytesOfBinary(key + value);
  return { bytes, keyStart: 0, keyEnd: key.length, valueStart: key.length, valueEnd: bytes.length };
}
