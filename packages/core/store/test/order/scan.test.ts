/** Scan results, and the cost and isolation of the scan index. */
import { opFor } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { Engine } from '../../src/engine/engine.js';
import {
  COUNTED_PER_PAGE_MAX,
  EXAMINED_PER_PAGE_MAX,
  NOTED_KEYS_MIN,
  ORDERED_PER_STEP_MAX,
} from '../../src/limits.js';
import {
  Driver,
  defaultSettings,
  restore,
  scanAll,
  setOp,
  snapshotOf,
  text,
} from '../support/driver.js';
import { nameOf, once, queryOf, rangeOf, scanAllPages } from '../support/scanning.js';

function filled(keys: number): Driver {
  const driver = new Driver();
  const ops = Array.from({ length: keys }, (_, at) =>
    setOp(`k/${String(at).padStart(6, '0')}`, 'v'),
  );
  for (let at = 0; at < ops.length; at += 8000) driver.write(ops.slice(at, at + 8000));
  return driver;
}

describe('a scan', () => {
  it('returns a key as a read would', () => {
    const driver = new Driver();
    driver.set('a', '1', 100);
    driver.set('b', '2');
    driver.set('b', '3');
    const { keys, cursor } = once(() => driver.machine.scan(queryOf({}), 40));
    expect(cursor).toBeUndefined();
    expect(keys).toEqual([
      { key: text('a'), isFolder: false, value: text('1'), revision: 1, version: 1, ttlMs: 60 },
      {
        key: text('b'),
        isFolder: false,
        value: text('3'),
        revision: 3,
        version: 2,
        ttlMs: undefined,
      },
    ]);
    const bare = once(() => driver.machine.scan({ ...queryOf({}), keysOnly: true }, 40));
    expect(bare.keys.map(({ value }) => value.length)).toEqual([0, 0]);
  });

  it('skips expired keys, and continues after an empty page', () => {
    const driver = new Driver();
    driver.write(['a', 'b', 'c'].map((key) => setOp(key, '', 100)));
    driver.set('d', '');
    const query = queryOf({ limit: 3 });
    const page = once(() => driver.machine.scan(query, 100));
    expect(page).toEqual({ keys: [], cursor: text('d') });
    const next = driver.machine.scan({ ...query, start: page.cursor! }, 100);
    expect(next?.keys.map(nameOf)).toEqual(['d']);
    expect(driver.machine.count(rangeOf({}), 100)).toEqual({ count: 1, cursor: undefined });
  });

  it('skips a folder of any size in one step', () => {
    const driver = filled(5000);
    driver.write([setOp('a', ''), setOp('z', '')]);
    const query = queryOf({ delimiter: '/', limit: 3 });
    const page = once(() => driver.machine.scan(query, 0));
    expect(page.cursor).toBeUndefined();
    expect(page.keys.map(nameOf)).toEqual(['a', 'k/ …', 'z']);
  });

  it('examines a bounded number of keys per page, whatever the limit', () => {
    const driver = filled(COUNTED_PER_PAGE_MAX + 1);
    const requested = { limit: 1_000_000 };
    const { keys } = once(() => driver.machine.scan(queryOf(requested), 0));
    expect(keys).toHaveLength(EXAMINED_PER_PAGE_MAX);
    const { count } = once(() => driver.machine.count(rangeOf(requested), 0));
    expect(count).toBe(COUNTED_PER_PAGE_MAX);
  });

  it('returns a single value that exceeds the page size', () => {
    const driver = new Driver();
    driver.write(['a', 'b'].map((key) => setOp(key, 'x'.repeat(100))));
    const pages = scanAllPages(() => driver.machine, queryOf({ bytesMax: 50 }));
    expect(pages.map(({ keys }) => keys.map(nameOf))).toEqual([['a'], ['b']]);
  });
});

describe('the scan index', () => {
  it('is built incrementally while other ops are served', () => {
    const steps = 5;
    const driver = filled(steps * ORDERED_PER_STEP_MAX - 1);
    for (let step = 1; step < steps; step++) {
      expect(driver.machine.scan(queryOf({}), 0)).toBeUndefined();
      expect(driver.get('k/000000')).toBe('v');
    }
    expect(driver.machine.scan(queryOf({}), 0)).toBeDefined();
  });

  it('is built in larger steps while keys are overwritten', () => {
    const driver = filled(5 * ORDERED_PER_STEP_MAX);
    expect(driver.machine.scan(queryOf({}), 0)).toBeUndefined();
    driver.write(
      Array.from({ length: ORDERED_PER_STEP_MAX }, (_, at) => setOp(`k/00000${at % 2}`, 'w')),
    );
    expect(driver.machine.scan(queryOf({}), 0)).toBeDefined();
  });

  it('is not replicated state', () => {
    const [scanned, twin] = [filled(3000), filled(3000)];
    scanAllPages(() => scanned.machine, queryOf({}));
    for (const driver of [scanned, twin]) driver.write([setOp('a', '1'), opFor.delete('k/000007')]);
    expect(scanned.machine.digest()).toEqual(twin.machine.digest());
    expect(scanned.machine.stats()).toEqual(twin.machine.stats());
    expect(snapshotOf(scanned.machine).equals(snapshotOf(twin.machine))).toBe(true);
  });

  it('is rebuilt after a restore, and cursors remain valid', () => {
    const driver = filled(3000);
    const query = queryOf({ limit: 2 });
    const { cursor } = once(() => driver.machine.scan(query, 0));
    driver.machine.beginSnapshot();
    const twin = restore(scanAll(driver.machine), driver.machine.appliedIndex);
    expect(twin.scan(query, 0)).toBeUndefined();
    const { keys } = once(() => twin.scan({ ...query, start: cursor! }, 0));
    expect(keys.map(nameOf)).toEqual(['k/000002', 'k/000003']);
  });

  it('is dropped when many new keys arrive without a scan', () => {
    const engine = new Engine(defaultSettings, 1);
    const key = { bytes: text('key'), keyStart: 0, keyEnd: 3 };
    const set = (): void => {
      const value = { valueStart: 3, valueEnd: 3 };
      engine.set({ ...key, ...value, ttlMs: 0, keepTtl: false, noTtl: false, tags: [] });
    };
    expect(engine.order.complete()).toBeDefined();
    for (let changes = 0; changes <= NOTED_KEYS_MIN; changes++) {
      set();
      engine.delete(key);
    }
    expect(engine.order.partial).toBeDefined();
    set();
    expect(engine.order.partial).toBeUndefined();
    expect(once(() => engine.order.complete()).size).toBe(1);
  });
});
