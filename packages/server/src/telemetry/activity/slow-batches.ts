/** The slowest batches of each of the last few minutes. */
import {
  type Bytes,
  binaryOf,
  type CommandRequest,
  type DecodedOp,
  detached,
  KEY_BYTES_MAX,
  opRule,
  storedKeyOf,
  WOKEN_COMMAND,
} from '@cashe/codec';
import { commandNamed, keysOf } from '@cashe/commands';
import { requestOf } from '@cashe/execution';

interface SlowBatch {
  readonly wallMs: number;
  readonly ms: number;
  readonly principal: string;
  /** The distinct names of its ops and commands, in order. They never contain a client's text. */
  readonly names: readonly string[];
  /** The batch's first key as the store holds it, which also encodes its Redis database. */
  readonly key: Bytes | undefined;
  readonly opCount: number;
}

/** Undefined stands for a rejected op. */
type BatchPart = DecodedOp | undefined;

const BATCHES_PER_MINUTE_MAX = 10;
const MINUTES_MAX = 5;
const NAMES_MAX = 4;
/**
 * To enter a full list, a batch must be this many times slower than the fastest one in it.
 * Otherwise steadily rising latency would incur the cost of recording every batch.
 */
const REPLACEMENT_FACTOR = 1.1;

export class SlowBatches {
  /** Callers can skip `add` for a batch that took no longer than this. */
  thresholdMs = 0;
  /** Slowest first. */
  #current: SlowBatch[] = [];
  #earlier: SlowBatch[][] = [];

  add(ops: readonly BatchPart[], ms: number, principal: string, wallMs: number): void {
    const batch = { wallMs, ms, principal, ...describe(ops) };
    if (batch.opCount === 0) return;
    this.#current = [...this.#current, batch].sort(slowestFirst).slice(0, BATCHES_PER_MINUTE_MAX);
    this.thresholdMs = (this.#current[BATCHES_PER_MINUTE_MAX - 1]?.ms ?? 0) * REPLACEMENT_FACTOR;
  }

  endMinute(): void {
    this.#earlier = [this.#current, ...this.#earlier].slice(0, MINUTES_MAX - 1);
    this.#current = [];
    this.thresholdMs = 0;
  }

  all(): SlowBatch[] {
    return [this.#current, ...this.#earlier].flat().sort(slowestFirst);
  }
}

function slowestFirst(a: SlowBatch, b: SlowBatch): number {
  return b.ms - a.ms;
}

function describe(ops: readonly BatchPart[]): Omit<SlowBatch, 'wallMs' | 'ms' | 'principal'> {
  const names = new Set<string>();
  let key: Bytes | undefined;
  let opCount = 0;
  for (const op of ops) {
    if (op === undefined) continue;
    if (!opRule(op.kind).isEvaluated) {
      names.add(op.kind);
      if (op.kind !== 'record') key ??= binaryOf(op.bytes, op.keyStart, op.keyEnd);
      opCount += 1;
      continue;
    }
    const { database, units } = commandsOf(op);
    for (const given of units.flatMap(({ commands }) => commands)) {
      const args = given[0] === WOKEN_COMMAND ? given.slice(2) : given;
      const command = commandNamed(args[0] ?? '');
      if (command === undefined) continue;
      names.add(command.name.toUpperCase());
      opCount += 1;
      const first = key === undefined ? keysOf(command, args)[0] : undefined;
      if (first === undefined || first.length > KEY_BYTES_MAX) continue;
      key = detached(storedKeyOf(database, first));
    }
  }
  return { names: [...names].slice(0, NAMES_MAX), key: key || undefined, opCount };
}

function commandsOf(op: DecodedOp): Pick<CommandRequest, 'database' | 'units'> {
  return requestOf(op) ?? { database: 0, units: [] };
}
