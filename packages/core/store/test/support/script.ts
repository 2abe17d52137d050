import {
  encodeTransaction,
  keySpanOf,
  opFor,
  provided,
  returningPrevious,
  slotOfKey,
  stepError,
  tagged as taggedOp,
} from '@cashe/codec';
import * as fc from 'fast-check';
import { type Driver, setOp } from './driver.js';
import type { ModelOp, ModelStep } from './model.js';

/** One entry of a random log. */
export interface Step {
  readonly elapsedMs: number;
  readonly restartLeases: boolean;
  readonly hints: readonly string[];
  readonly ops: readonly ModelOp[];
}

/** All in one slot, so that a transaction may use any of them. */
export const keys: readonly string[] = keysOfOneSlot(12);
const key = fc.constantFrom(...keys);
const value = fc.integer({ min: 0, max: 40 }).map((size) => 'v'.repeat(size));
const lease = fc.oneof(
  fc.constant({ ttlMs: 0, keepTtl: false }),
  fc.constant({ ttlMs: 0, keepTtl: true }),
  fc.integer({ min: 1, max: 30 }).map((ttlMs) => ({ ttlMs, keepTtl: false })),
);
const large = [2 ** 53 - 1, 2n ** 53n, 2n ** 63n - 100n, -(2n ** 63n)];
const count = fc.oneof(
  { weight: 5, arbitrary: fc.integer({ min: -99, max: 99 }) },
  fc.constantFrom(...large),
);
const maybe = fc.option(count, { nil: undefined, freq: 2 });
const plainOp = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(key, value, lease).map(toSet) },
  { weight: 1, arbitrary: key.map((name) => ({ kind: 'delete' as const, key: name })) },
  {
    weight: 1,
    arbitrary: fc
      .tuple(key, fc.nat(30))
      .map(([name, ttlMs]) => ({ kind: 'touch' as const, key: name, ttlMs })),
  },
  {
    weight: 2,
    arbitrary: fc
      .tuple(key, fc.record({ by: count, initial: maybe, min: maybe, max: maybe }), fc.nat(30))
      .filter(([, step]) => stepError(step) === undefined)
      .chain(([name, step, ttlMs]) =>
        fc.boolean().map((renewTtl) => {
          return { kind: 'increment' as const, key: name, ttlMs, step: { ...step, renewTtl } };
        }),
      ),
  },
);

const get = key.map((name) => ({ kind: 'get' as const, key: name }));
const steps = fc.uniqueArray(fc.oneof({ weight: 4, arbitrary: plainOp }, get), {
  selector: (step) => step.key,
  maxLength: 4,
});
const transaction = fc.record({
  kind: fc.constant('transaction' as const),
  conditions: fc.array(fc.record({ key, exists: fc.boolean() }), { minLength: 1, maxLength: 2 }),
  ops: steps,
  elseOps: steps,
});
/** Uses low revisions, so that some conditions match. */
const condition = fc.oneof(
  { weight: 6, arbitrary: fc.constant(undefined) },
  fc.constant({ ifAbsent: true }),
  fc.constant({ ifPresent: true }),
  fc.integer({ min: 1, max: 30 }).map((ifRevision) => ({ ifRevision })),
);
const payloadOp = fc.tuple(plainOp, fc.boolean(), condition).map(([one, returnPrevious, given]) => {
  const takes = one.kind === 'set' || (one.kind === 'delete' && given && 'ifRevision' in given);
  return { ...one, returnPrevious, condition: takes ? given : undefined };
});
const tag = fc.constantFrom('a', 'b', 'long'.repeat(20));
const tagged = fc
  .tuple(key, value, lease, fc.array(tag, { maxLength: 3 }))
  .map(([name, content, terms, tags]) => ({ ...toSet([name, content, terms]), tags }));
const invalidation = tag.map((name) => ({ kind: 'invalidateTag' as const, key: name }));
const op: fc.Arbitrary<ModelOp> = fc.oneof(
  { weight: 4, arbitrary: payloadOp },
  { weight: 2, arbitrary: tagged },
  transaction,
  invalidation,
);

export const stepArbitrary: fc.Arbitrary<Step> = fc.record({
  elapsedMs: fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 20 })),
  restartLeases: fc.integer({ min: 0, max: 9 }).map((dice) => dice === 0),
  hints: fc.array(key, { maxLength: 3 }),
  ops: fc.array(op, { minLength: 1, maxLength: 6 }),
});

export function play(driver: Driver, step: Step): ReturnType<Driver['write']> {
  driver.clusterTimeMs += step.elapsedMs;
  const { hints, restartLeases } = step;
  return driver.write(step.ops.map(toOp), { recencyHints: hints.map(keySpanOf), restartLeases });
}

function toSet([name, content, terms]: [string, string, { ttlMs: number; keepTtl: boolean }]) {
  return { kind: 'set' as const, key: name, value: content, ...terms };
}

function keysOfOneSlot(count: number): string[] {
  const found: string[] = [];
  for (let at = 0; found.length < count; at++) {
    const name = `k${at.toString(36)}`;
    if (slotOfKey(name) === slotOfKey('k0')) found.push(name);
  }
  return found;
}

/** Whether the op requests the previous value and its kind supports that. */
export function returnsPayload(modelOp: ModelOp): boolean {
  const wantsPrevious = 'returnPrevious' in modelOp && modelOp.returnPrevious === true;
  return wantsPrevious && ['set', 'delete', 'touch'].includes(modelOp.kind);
}

function toOp(modelOp: ModelOp): ReturnType<typeof setOp> {
  if (modelOp.kind === 'touch' && returnsPayload(modelOp)) {
    return opFor.getAndTouch(modelOp.key, modelOp.ttlMs);
  }
  const plain = toPlainOp(modelOp);
  const condition = 'condition' in modelOp ? modelOp.condition : undefined;
  const op = condition === undefined ? plain : provided(plain, condition);
  return returnsPayload(modelOp) ? returningPrevious(op) : op;
}

function toPlainOp(modelOp: ModelOp | ModelStep): ReturnType<typeof setOp> {
  if (modelOp.kind === 'get') return opFor.get(modelOp.key);
  if (modelOp.kind === 'transaction') {
    const { conditions } = modelOp;
    const [ops, elseOps] = [modelOp.ops.map(toPlainOp), modelOp.elseOps.map(toPlainOp)];
    return opFor.transaction(
      conditions[0]?.key ?? '',
      encodeTransaction({ conditions, ops, elseOps }),
    );
  }
  if (modelOp.kind === 'invalidateTag') return opFor.invalidateTag(modelOp.key);
  if (modelOp.kind === 'delete') return opFor.delete(modelOp.key);
  if (modelOp.kind === 'touch') return opFor.touch(modelOp.key, modelOp.ttlMs);
  if (modelOp.kind === 'increment') {
    const { key: name, step, ttlMs } = modelOp;
    return opFor.increment(name, step, ttlMs);
  }
  const set = setOp(modelOp.key, modelOp.value, modelOp.ttlMs, modelOp.keepTtl);
  return taggedOp(set, modelOp.tags ?? []);
}
