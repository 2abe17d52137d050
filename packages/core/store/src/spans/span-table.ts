/**
 * A group's replicated state of two-phase commit. A shard keeps its latest step. The meta group
 * keeps each shard's latest decision, which is enough because a shard prepares no span before it
 * has logged the decision on the previous one. See docs/internals/transactions.md.
 */
import {
  type Bytes,
  binaryOf,
  CodecError,
  compareSpans,
  createReader,
  createWriter,
  type DecodedEffect,
  decodeEffects,
  EffectKind,
  isShardWide,
  keyOfStored,
  type SpanDecision,
  type SpanId,
  type SpanPrepare,
  type SpanStep,
} from '@cashe/codec';
import { Hash64 } from '../digest/hash.js';
import { readSpanStep, spanStepBytesMax, writeSpanStep } from '../log/span-step.js';
import { SpanMarks } from './span-marks.js';
import { noSpan, TagArrivals } from './tag-arrivals.js';

type Changes = readonly (readonly DecodedEffect[])[];

export interface SpansView {
  /** While this is set, the shard is held: only the decision on it changes the state. */
  readonly prepared: SpanPrepare | undefined;
  readonly preparedEffects: Changes;
  readonly heldKeys: ReadonlySet<Bytes> | undefined;
  /** The newest span that this group has prepared or decided. */
  readonly latest: SpanId;
  /** Meta group only: the transactions of the span that the shard must apply. */
  committedIn(id: SpanId, group: number): readonly number[];
}

const noEffects: readonly DecodedEffect[] = Object.freeze([]);

export class SpanTable implements SpansView {
  readonly marks: SpanMarks = new SpanMarks();
  readonly arrivals: TagArrivals = new TagArrivals();
  /** Oldest first. It is replaced on change, so a snapshot in progress keeps a consistent view. */
  steps: readonly SpanStep[] = [];
  prepared: SpanPrepare | undefined = undefined;
  preparedEffects: Changes = [];
  /** The stored keys that the prepared effects change. Undefined unless the shard is held. */
  heldKeys: ReadonlySet<Bytes> | undefined = undefined;
  /**
   * The prepared effects have a flush or change the functions, so every read must wait. The client
   * gets its reply before the shards apply the span.
   */
  holdsAll = false;
  /** Undefined until the first step. */
  hash: Hash64 | undefined = undefined;

  get latest(): SpanId {
    return this.steps.at(-1) ?? noSpan;
  }

  committedIn(id: SpanId, group: number): readonly number[] {
    const step = this.steps.find((one) => compareSpans(one, id) === 0);
    return step?.kind === 'decision' && step.groups.includes(group) ? step.committed : [];
  }

  /** A request that arrives twice or late must not prepare a span again after its decision. */
  prepare(step: SpanPrepare, index: number): void {
    if (step.evaluatedAfter !== index - 1 || compareSpans(step, this.latest) <= 0) return;
    this.#replace([step]);
  }

  deferRestart(): void {
    if (this.prepared !== undefined) this.#replace([{ ...this.prepared, restartsLeases: true }]);
  }

  /** Ends the hold, and returns the changes to apply. They follow the shard's `revision`. */
  finish(decision: SpanDecision, revision: number): Changes {
    const { committed, number, term } = decision;
    const changes = committed
      .map((position) => this.preparedEffects[position] ?? [])
      .filter(({ length }) => length > 0);
    if (committed.length > 0) {
      const keys = Array.from(this.heldKeys ?? [], keyOfStored);
      this.marks.changed(keys, revision + changes.length, `${term}.${number}`);
    }
    this.arrivals.applied(decision, revision, changes);
    this.#replace([{ ...decision, committed: [] }]);
    return changes;
  }

  /**
   * Records a decision of the meta group. During the first split that has keys too, and its round
   * has made these changes, up to `revision`.
   */
  decide(decision: SpanDecision, changes: Changes, revision: number): void {
    const keys = Array.from(changedKeys(changes), keyOfStored);
    this.marks.changed(keys, revision, `${decision.term}.${decision.number}`);
    this.arrivals.applied(decision, revision - changes.length, changes);
    const kept = this.steps.flatMap((step) => {
      if (step.kind !== 'decision') return [];
      const groups = step.groups.filter((group) => !decision.groups.includes(group));
      return groups.length === 0 ? [] : { ...step, groups };
    });
    this.#replace([...kept, decision]);
  }

  /** Takes the result of `encodeSteps`. Throws a CodecError if it is malformed. */
  restore(encoded: Uint8Array): void {
    const reader = createReader(encoded);
    const steps: SpanStep[] = [];
    for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
      if (tag !== 0x0a) throw new CodecError(`the steps of transactions: tag ${tag} is unknown`);
      steps.push(readSpanStep(reader));
    }
    this.#replace(steps);
  }

  #replace(steps: readonly SpanStep[]): void {
    const last = steps.at(-1);
    this.steps = steps;
    this.prepared = last?.kind === 'prepare' ? last : undefined;
    this.preparedEffects = this.prepared?.changes.map(effectsIn) ?? [];
    this.heldKeys = this.prepared && changedKeys(this.preparedEffects);
    this.holdsAll = this.preparedEffects.some((effects) => effects.some(isShardWide));
    this.hash = hashOf(steps);
  }
}

export function encodeSteps(steps: readonly SpanStep[]): Uint8Array {
  const writer = createWriter(steps.reduce((sum, step) => sum + spanStepBytesMax(step), 0));
  for (const step of steps) writeSpanStep(writer, 1, step);
  return writer.finish();
}

function hashOf(steps: readonly SpanStep[]): Hash64 {
  const hash = new Hash64();
  hash.start(11);
  for (const step of steps) {
    const rest =
      step.kind === 'prepare'
        ? [step.evaluatedAfter, step.restartsLeases ? 1 : 0]
        : [step.groups.length, ...step.groups, ...step.committed];
    for (const number of [step.term, step.number, ...rest]) hash.integer(number);
    if (step.kind === 'prepare') for (const one of step.changes) hash.bytes(one, 0, one.length);
  }
  hash.finish();
  return hash;
}

/** Most positions of a span belong to other shards. */
function effectsIn(change: Uint8Array): readonly DecodedEffect[] {
  return change.length === 0 ? noEffects : decodeEffects(change);
}

function changedKeys(changes: Changes): Set<Bytes> {
  const keys = new Set<Bytes>();
  for (const effects of changes) {
    for (const { argumentEnd, argumentStart, bytes, keyEnd, keyStart, kind } of effects) {
      keys.add(binaryOf(bytes, keyStart, keyEnd));
      if (kind === EffectKind.COPY) keys.add(binaryOf(bytes, argumentStart, argumentEnd));
    }
  }
  return keys;
}
