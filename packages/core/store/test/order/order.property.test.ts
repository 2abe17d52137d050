/**
 * Scans and counts must return the live keys in order, whatever happens before or between pages.
 * Compares random logs of sets, deletes, evictions, expiry, TTL restarts, snapshots and restores
 * with a model that filters and sorts. A few keys with common prefixes exercise ranges and folders;
 * thousands of keys exercise the B+ tree.
 */
import { mergeScanPages, type Op, opFor, type ScanPage } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { checkInvariants } from '../../src/index.js';
import { Driver, defaultSettings, restore, scanAll, setOp } from '../support/driver.js';
import { holds } from '../support/holds.js';
import { Model, type PlainOp } from '../support/model.js';
import {
  listed,
  nameOf,
  once,
  queryOf,
  type Requested,
  rangeOf,
  scanAllPages,
} from '../support/scanning.js';

const letters = fc.constantFrom('a', 'b', '/', 'é', '\u{ffff}', '\u{10000}');
const part = fc.array(letters, { maxLength: 3 }).map((all) => all.join(''));
const key = fc.array(letters, { minLength: 1, maxLength: 4 }).map((all) => all.join(''));
const op: fc.Arbitrary<PlainOp> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('set' as const),
      key,
      value: fc.constantFrom('', 'value'),
      ttlMs: fc.constantFrom(0, 0, 5, 20),
      keepTtl: fc.constant(false),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('delete' as const), key }) },
);

interface Step {
  readonly elapsedMs: number;
  readonly restartLeases: boolean;
  readonly ops: readonly PlainOp[];
  /** A concurrent snapshot action: start, write a chunk, abort, or restore. */
  readonly beside: 'nothing' | 'beginSnapshot' | 'piece' | 'endSnapshot' | 'restore';
}

const step: fc.Arbitrary<Step> = fc.record({
  elapsedMs: fc.constantFrom(0, 0, 3, 10),
  restartLeases: fc.integer({ min: 0, max: 19 }).map((dice) => dice === 0),
  ops: fc.array(op, { minLength: 1, maxLength: 8 }),
  beside: fc.constantFrom('nothing', 'nothing', 'beginSnapshot', 'piece', 'endSnapshot', 'restore'),
});

const requested: fc.Arbitrary<Requested> = fc.record({
  prefix: part,
  start: part,
  end: part,
  delimiter: fc.constantFrom('', '', '/', 'é', 'a/'),
  limit: fc.integer({ min: 1, max: 8 }),
  bytesMax: fc.integer({ min: 1, max: 60 }),
});

class Replica {
  readonly driver: Driver;
  readonly model: Model;
  private hasSnapshotPoint = false;

  constructor(entriesMax: number) {
    this.driver = new Driver({ entriesMax });
    this.model = new Model({ ...defaultSettings, entriesMax });
  }

  play({ beside, elapsedMs, ops, restartLeases }: Step): void {
    const { driver, model } = this;
    driver.clusterTimeMs += elapsedMs;
    const written = ops.map((one) =>
      one.kind === 'set' ? setOp(one.key, one.value, one.ttlMs) : opFor.delete(one.key),
    );
    driver.write(written, { restartLeases });
    model.entry(driver.clusterTimeMs, restartLeases, []);
    for (const one of ops) model.apply(one);
    this.doBeside(beside);
    checkInvariants(driver.machine);
  }

  private doBeside(what: Step['beside']): void {
    const { driver } = this;
    const { machine } = driver;
    if (what === 'endSnapshot' || what === 'restore') {
      if (this.hasSnapshotPoint) machine.endSnapshot();
      this.hasSnapshotPoint = false;
    }
    if (what === 'beginSnapshot' && !this.hasSnapshotPoint) {
      machine.beginSnapshot();
      this.hasSnapshotPoint = true;
    }
    if (what === 'piece' && this.hasSnapshotPoint)
      this.hasSnapshotPoint = machine.scanSnapshot(40) !== undefined;
    if (what === 'restore') {
      machine.beginSnapshot();
      driver.machine = restore(scanAll(machine), machine.appliedIndex);
    }
  }
}

function checkPages(replica: Replica, query: Requested): void {
  const { driver, model } = replica;
  const pages = scanAllPages(() => driver.machine, queryOf(query));
  expect(pages.flatMap(({ keys }) => keys.map(nameOf))).toEqual(listed(model, query));
  for (const { keys } of pages) {
    const bytes = keys.reduce((sum, { key: name, value }) => sum + name.length + value.length, 0);
    expect(keys.length).toBeLessThanOrEqual(query.limit!);
    expect(keys.length <= 1 || bytes <= query.bytesMax!).toBe(true);
  }
  const { count } = once(() => driver.machine.count(rangeOf({ ...query, limit: 1000 }), 0));
  expect(count).toBe(listed(model, { ...query, delimiter: '' }).length);
}

describe('scans against a sorted model', () => {
  it('return each range and its folders after every entry', () => {
    const log = fc.array(fc.tuple(step, requested), { minLength: 1, maxLength: 30 });
    const run = (entriesMax: number, steps: readonly [Step, Requested][]): void => {
      const replica = new Replica(entriesMax);
      for (const [one, query] of steps) {
        replica.play(one);
        checkPages(replica, query);
      }
    };
    holds(fc.property(fc.constantFrom(0, 6), log, run), { numRuns: 40 });
  });

  it('return a stable key exactly once during concurrent writes', () => {
    const steps = fc.array(step, { minLength: 12, maxLength: 40 });
    const run = (log: readonly Step[], query: Requested): void => {
      const replica = new Replica(0);
      const { driver, model } = replica;
      const rest = [...log];
      for (const one of rest.splice(0, 6)) replica.play(one);
      let kept = listed(model, query);
      const pages = scanAllPages(
        () => driver.machine,
        queryOf(query),
        () => {
          const next = rest.shift();
          if (next !== undefined) replica.play(next);
          const now = new Set(listed(model, query));
          kept = kept.filter((name) => now.has(name));
        },
      );
      const names = pages.flatMap(({ keys }) => keys.map(nameOf));
      expect(new Set(names).size).toBe(names.length);
      expect(names).toEqual(expect.arrayContaining(kept));
    };
    const plain = requested.map((query) => ({ ...query, delimiter: '' }));
    holds(fc.property(steps, plain, run), { numRuns: 40 });
  });

  it('of several shards merge without omissions or duplicates', () => {
    const logs = fc.array(fc.array(step, { minLength: 1, maxLength: 6 }), {
      minLength: 2,
      maxLength: 3,
    });
    const run = (groups: readonly (readonly Step[])[], query: Requested, hideMs: number): void => {
      const replicas = groups.map((steps, group) => {
        const replica = new Replica(0);
        for (const one of steps) {
          const ops = one.ops.filter(({ key: name }) => groupOf(name, groups.length) === group);
          if (ops.length > 0) replica.play({ ...one, elapsedMs: 0, ops });
        }
        return replica;
      });
      const together = new Model(defaultSettings);
      together.nowMs = hideMs;
      for (const { model } of replicas) {
        for (const [name, record] of model.records) together.records.set(name, record);
      }
      const range = queryOf(query);
      const names: string[] = [];
      for (let start: Uint8Array | undefined = range.start; start !== undefined; ) {
        const requested = { ...range, start };
        const pages = replicas.map(({ driver }) =>
          once(() => driver.machine.scan(requested, hideMs)),
        );
        const page: ScanPage = mergeScanPages(pages, range.limit);
        expect(page.keys.length).toBeLessThanOrEqual(range.limit);
        names.push(...page.keys.map(nameOf));
        start = page.cursor;
      }
      expect(names).toEqual(listed(together, query));
    };
    holds(fc.property(logs, requested, fc.constantFrom(0, 10), run), { numRuns: 50 });
  });

  it('handle thousands of keys changing while the index is built', () => {
    const wave = fc.record({
      isAdded: fc.boolean(),
      first: fc.nat(9999),
      count: fc.integer({ min: 1, max: 6000 }),
      stride: fc.constantFrom(1, 7, 9999),
      stepsMax: fc.nat(20),
    });
    const run = (waves: readonly Wave[]): void => {
      const driver = new Driver({ entriesMax: 8000 });
      driver.machine.scan(queryOf({}), 0);
      for (const one of waves) {
        driver.write(opsOf(one));
        for (let steps = 0; steps < one.stepsMax; steps++) driver.machine.scan(queryOf({}), 0);
        checkInvariants(driver.machine);
      }
      const pages = scanAllPages(() => driver.machine, queryOf({}));
      const names = pages.flatMap(({ keys }) => keys.map(nameOf));
      const every = Array.from({ length: 10_000 }, (_, at) => nameAt(at));
      expect(names).toEqual(every.filter((name) => driver.get(name) !== undefined).sort());
    };
    holds(fc.property(fc.array(wave, { minLength: 4, maxLength: 12 }), run), { numRuns: 5 });
  });
});

/** Any assignment of keys to groups will do. */
function groupOf(name: string, groupCount: number): number {
  return Buffer.from(name).reduce((sum, byte) => sum + byte, 0) % groupCount;
}

interface Wave {
  readonly isAdded: boolean;
  readonly first: number;
  readonly count: number;
  readonly stride: number;
  /** The number of index build steps before the next wave of writes. */
  readonly stepsMax: number;
}

function nameAt(at: number): string {
  return `key${String(at).padStart(4, '0')}`;
}

function opsOf({ count, first, isAdded, stride }: Wave): Op[] {
  return Array.from({ length: count }, (_, at) => {
    const name = nameAt((first + at * stride) % 10_000);
    return isAdded ? setOp(name, '') : opFor.delete(name);
  });
}
