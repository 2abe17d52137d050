/**
 * Compares the store with a naive model after every entry of random logs that contain sets,
 * deletes, TTLs, clock steps, TTL restarts and recency hints.
 */
import { Code, countFrom, DecodedOp, type OpException, opFor, type Settings } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { checkInvariants } from '../src/index.js';
import { Driver, defaultSettings, textOf } from './support/driver.js';
import { holds } from './support/holds.js';
import { Model, type ModelOp } from './support/model.js';
import { once, rangeOf } from './support/scanning.js';
import { keys, play, returnsPayload, type Step, stepArbitrary } from './support/script.js';

function compare(settings: Partial<Settings>, steps: readonly Step[]): void {
  const driver = new Driver(settings);
  const model = new Model({ ...defaultSettings, ...settings });
  for (const step of steps) {
    const response = play(driver, step);
    model.entry(driver.clusterTimeMs, step.restartLeases, step.hints);
    const before = model.revision;
    const reported = step.ops.map((op, index) => expectedPayloadOf(model, op, index));
    // A successful transaction also has a per-op result.
    const exceptions = response.exceptions.filter(({ code, result }) => {
      return code !== Code.OK || result === undefined;
    });
    expect(exceptions.map(payloadOf)).toEqual(reported.flat());
    expect(response.firstRevision).toBe(model.revision > before ? before + 1 : 0);
    compareState(driver, model);
  }
}

/** Returns the expected result of an op that failed or returns the previous value. */
function expectedPayloadOf(model: Model, op: ModelOp, index: number): readonly object[] {
  const found = returnsPayload(op) && 'key' in op ? model.find(op.key) : undefined;
  const previous = found && { value: found.value, revision: found.revision };
  const code = model.apply(op);
  const isUnmet = code === Code.CONDITION_FAILED;
  if (op.kind === 'increment' && (code === Code.OK || isUnmet)) {
    const { initial = 0 } = op.step;
    const record = model.find(op.key);
    const ttlMs = record && record.ttlMs > 0 ? record.expireAtMs - model.nowMs : undefined;
    return [
      { index, code, counted: { count: countFrom(BigInt(record?.value ?? initial)), ttlMs } },
    ];
  }
  if (code !== Code.OK && !isUnmet) return [{ index, code }];
  return previous === undefined && !isUnmet ? [] : [{ index, code, previous }];
}

function payloadOf({ index, code, counted, previous }: OpException): object {
  if (previous === undefined) return { index, code, counted };
  const { revision, value } = previous;
  return { index, code, previous: { value: Buffer.from(value).toString(), revision } };
}

function compareState(driver: Driver, model: Model): void {
  const { machine } = driver;
  checkInvariants(machine);
  const { bytes, entries, revision } = machine.stats();
  expect({ bytes, entries, revision }).toEqual({
    bytes: model.bytes(),
    entries: model.records.size,
    revision: model.revision,
  });
  const { count } = once(() => machine.count(rangeOf({}), 0));
  expect(count).toBe(keys.filter((key) => model.find(key) !== undefined).length);
  // Compare all keys in one `expect`, because each call costs more than the comparison itself.
  const shown = keys.map((key) => {
    const read = machine.read(DecodedOp.of(opFor.get(key)), 0);
    const { revision: valueRevision, ttlMs, version } = read;
    const lease = machine.read(DecodedOp.of(opFor.ttl(key)), 0);
    const reported = [lease.found, lease.ttlMs];
    return { found: read.found, value: textOf(read), valueRevision, version, ttlMs, reported };
  });
  expect(shown).toEqual(keys.map((key) => expectedOf(model, key)));
}

function expectedOf(model: Model, key: string): object {
  const record = model.find(key);
  const found = record !== undefined;
  const ttlMs = record && record.ttlMs > 0 ? record.expireAtMs - model.nowMs : undefined;
  const { revision: valueRevision = 0, version = 0, value } = record ?? {};
  return { found, value, valueRevision, version, ttlMs, reported: [found, ttlMs] };
}

const steps = fc.array(stepArbitrary, { minLength: 1, maxLength: 40 });

describe('against a naive model', () => {
  it.each<[string, Partial<Settings>]>([
    ['without limits', {}],
    ['with a limit of entries', { entriesMax: 5 }],
    ['with a limit of bytes', { bytesMax: 500 }],
    ['with a limit that some records exceed alone', { bytesMax: 90 }],
    ['with a time to live by default', { defaultTtlMs: 7 }],
    ['with legacy entry accounting', { bytesMax: 500, entryBytes: 0 }],
    ['with noeviction and a limit of bytes', { bytesMax: 500, eviction: 'noeviction' }],
    ['with noeviction and a limit of entries', { entriesMax: 4, eviction: 'noeviction' }],
    ['with volatile-lru and a limit of bytes', { bytesMax: 500, eviction: 'volatile-lru' }],
    ['with volatile-lru and a limit of entries', { entriesMax: 4, eviction: 'volatile-lru' }],
  ])('%s', (_name, settings) => {
    holds(
      fc.property(steps, (log) => compare(settings, log)),
      { numRuns: 45 },
    );
  });
});
