import { Code, DecodedOp, decodeScanPage, opFor, storedKeyOf } from '@cashe/codec';
import { describe, expect, it, jest } from '@jest/globals';
import { checkInvariants, EXPIRE_PER_ENTRY_MAX, StateMachineError } from '../../src/index.js';
import { Driver, restore, setOp, snapshotOf } from '../support/driver.js';
import { commit, contentsOf, effectFor, largeHash } from '../support/effects.js';

function opened(...settings: ConstructorParameters<typeof Driver>): Driver {
  const driver = new Driver(...settings);
  driver.session = driver.open();
  return driver;
}

const puts = (database: number, count: number): string[] =>
  Array.from({ length: count }, (_, at) => effectFor.put(storedKeyOf(database, `k${at}`), 'v'));

describe('watchers', () => {
  const { put, copy } = effectFor;
  const remove = effectFor.delete;

  it.each([
    [
      'two writes',
      [put('k', 'a'), put('x', 'x'), put('k', 'b')],
      ['set x=x, was', 'set k=b, was old'],
    ],
    ['a write and a delete', [put('k', 'a'), remove('k')], ['delete k=, was old']],
    ['a temporary key', [put('t', 'a'), copy('t', 'k'), remove('t')], ['set k=a, was old']],
    ['a string that becomes a hash', [put('k', 'a'), ...largeHash('k', 1)], ['set k=, was old']],
    ['a delete and a write', [remove('k'), put('k', 'a')], ['delete k=, was old', 'set k=a, was']],
  ])('see no intermediate value of one revision: %s', (_name, effects, expected) => {
    const driver = opened();
    commit(driver, [put('k', 'old')]);
    const seen: string[] = [];
    const text = (bytes: Uint8Array | undefined) => Buffer.from(bytes ?? []).toString();
    driver.machine.watchChanges({
      wants: () => 'withPrevious',
      changed: ({ kind, key, value, previousValue }) => {
        seen.push(`${kind} ${text(key)}=${text(value)}, was ${text(previousValue)}`.trim());
      },
    });
    commit(driver, effects, [put('next', '1')], [put('next', '2')]);
    expect(seen).toEqual([...expected, 'set next=1, was', 'set next=2, was 1']);
  });
});

describe('effects', () => {
  it('evict only after the last change', () => {
    const driver = opened({ entriesMax: 2 });
    commit(driver, largeHash('h', 1));
    commit(driver, puts(0, 2), [effectFor.putElement('h', 'field', 'v')]);
    expect(Object.keys(contentsOf(driver.machine)).sort()).toEqual(['h', 'k1']);
  });

  it('take one revision per change, and one version per key', () => {
    const driver = opened();
    commit(driver, [effectFor.put('k', '1'), effectFor.update('k', '2')], puts(0, 1));
    expect(driver.read('k')).toMatchObject({ revision: 1, version: 1 });
    expect(driver.read('k0')).toMatchObject({ revision: 2, version: 1 });
  });

  it.each([
    ['a missing key', effectFor.delete('missing')],
    ['an expired key', effectFor.expire('expired', 5)],
    ['a string as a collection', effectFor.putElement('string', 'a', 'b')],
    ['a collection as a string', effectFor.update('hash', 'v')],
    ['missing elements', effectFor.deleteElements('hash', 0, 2)],
  ])('must not name %s', (_, effect) => {
    const driver = opened();
    commit(driver, [effectFor.put('string', 'v'), effectFor.put('expired', 'v', 1)]);
    commit(driver, largeHash('hash', 1));
    driver.clusterTimeMs = 1;
    expect(() => commit(driver, [effect])).toThrow(StateMachineError);
  });

  it('reach the key listener, as do ops, expiry and eviction', () => {
    const driver = opened({ entriesMax: 2 });
    const events: string[] = [];
    driver.machine.listenToKeys((kind, { bytes, keyStart, keyEnd }, isEffect) => {
      events.push(`${kind} ${Buffer.from(bytes).toString('latin1', keyStart, keyEnd)} ${isEffect}`);
    });
    commit(driver, [effectFor.put('a', 'v'), effectFor.expire('a', 5)]);
    driver.clock(5);
    driver.write([setOp('b', 'v'), setOp('c', 'v'), setOp('d', 'v')]);
    commit(driver, [effectFor.delete('c'), effectFor.flush(0)]);
    expect(events).toEqual([
      ...['set a true', 'touch a true', 'expire a false'],
      ...['set b false', 'set c false', 'set d false', 'evict b false'],
      ...['delete c true', 'flush \xff\0 true'],
    ]);
  });
});

describe('a flush', () => {
  it('is immediate, and is reclaimed identically by a replica restored half-way', () => {
    const driver = opened();
    const { machine } = driver;
    commit(driver, puts(2, 10), puts(1, EXPIRE_PER_ENTRY_MAX + 50));
    commit(driver, [effectFor.flush(1), ...puts(1, 1)]);
    expect([1, 2].map((database) => machine.keyView(0).size(database))).toEqual([1, 10]);
    expect(machine.stats().entries).toBeGreaterThan(11);
    expect(machine.nextExpiryMs()).toBe(0);
    const index = machine.appliedIndex;
    const replica = restore([snapshotOf(machine)], index);
    // The keys of this second flush are behind the walk.
    commit(driver, [effectFor.flush(2)]);
    driver.clock(1);
    driver.log.slice(index).forEach((data, at) => {
      replica.apply(index + 1 + at, data, undefined);
      expect(replica.digest()).toEqual(machine.digestAt(index + 1 + at));
    });
    expect(machine.stats()).toMatchObject({ entries: 1, expiries: 0, evictions: 0 });
    checkInvariants(replica);
  });
});

describe.each([false, true])('patches of a string (watched: %s)', (isWatched) => {
  const { copy, expire, flush, patch, put, tag, update } = effectFor;
  const start = 's'.repeat(2000);

  function outcomeOf(changes: string[][]) {
    const driver = opened();
    const seen: unknown[] = [];
    commit(driver, [put('k', `${start}abc`, 50), put('other', `${start}new`)]);
    if (isWatched) {
      driver.machine.watchChanges({
        wants: () => 'withPrevious',
        changed: (one) => seen.push(one),
      });
    }
    commit(driver, ...changes);
    checkInvariants(driver.machine);
    return [contentsOf(driver.machine), driver.machine.digest(), seen];
  }

  it.each([
    ['another key', [patch('other', 0, 'x')], 'abz\0xw'],
    ['an expiry', [expire('k', 99)], 'abz\0xw'],
    ['a tag', [tag('k', ['t'])], 'abz\0xw'],
    ['a copy of it', [copy('k', 'other')], 'abz\0xw'],
    ['a copy onto it', [copy('other', 'k')], 'new\0\0w'],
    ['a flush', [flush(0), put('k', `${start}new`)], 'new\0\0w'],
  ])('act like whole writes around %s', (_name, between, last) => {
    const patches = [patch('k', 2004, 'xy'), patch('k', 2002, 'z'), patch('k', 2005, 'w')];
    const updates = ['abc\0xy', 'abz\0xy', last].map((end) => update('k', start + end));
    for (const effects of [patches, updates]) effects.splice(2, 0, ...between);
    expect(outcomeOf([patches])).toEqual(outcomeOf([updates]));
    const apart = (effects: string[]) => effects.map((effect) => [effect]);
    expect(outcomeOf(apart(patches))).toEqual(outcomeOf(apart(updates)));
  });

  it('store it once per round, or per change if it is watched', () => {
    const driver = opened();
    commit(driver, [put('k', start)]);
    if (isWatched) driver.machine.watchChanges({ wants: () => 'withPrevious', changed: jest.fn() });
    const set = jest.spyOn(driver.machine.engine, 'set');
    const change = [patch('k', 0, 'x'), put('other', 'v'), patch('k', 1, 'y')];
    commit(driver, change, change, change);
    const sizes = set.mock.calls.map(([{ valueStart, valueEnd }]) => valueEnd - valueStart);
    expect(sizes.filter((size) => size === start.length)).toHaveLength(isWatched ? 3 : 1);
  });

  it('survive the reuse of its memory in between', () => {
    const driver = opened();
    commit(driver, [put('k', start)]);
    const churn = Array(60)
      .fill([put('other', ''), patch('other', 99_999, 'o')])
      .flat();
    // The first churn leaves the string alone on its page, and the second reuses that page.
    commit(driver, [...churn, patch('k', 0, 'x'), ...churn, patch('k', 1, 'y')]);
    expect(driver.machine.keyView(0, undefined).lookup('k', false).value).toBe(
      `xy${start.slice(2)}`,
    );
  });
});

describe('a scan of the key view', () => {
  it('misses no key while the index grows, and continues on another replica', () => {
    const driver = opened();
    commit(driver, puts(0, 300));
    const first = driver.machine.keyView(0).scan(0, 0, 100);
    commit(driver, puts(1, 4000));
    const view = restore([snapshotOf(driver.machine)], driver.machine.appliedIndex).keyView(0);
    const keys = [...first.keys];
    for (let { cursor } = first; cursor !== 0; ) {
      const page = view.scan(0, cursor, 100);
      keys.push(...page.keys);
      ({ cursor } = page);
    }
    expect([keys.length, new Set(keys).size]).toEqual([300, 300]);
    expect(view.scan(0, 2 ** 32, 10)).toEqual({ keys: [], cursor: 0 });
  });

  it.each([0, 1])('takes one page for small database %i beside a large one', (small) => {
    const driver = opened();
    commit(driver, puts(1 - small, 30_000));
    commit(driver, puts(small, 200));
    const restored = restore([snapshotOf(driver.machine)], driver.machine.appliedIndex);
    for (const machine of [driver.machine, restored]) {
      const { cursor, keys } = machine.keyView(0).scan(small, 0, 200);
      expect([cursor, keys.length]).toEqual([0, 200]);
    }
  });

  it('misses no key while the index shrinks, and then needs few pages', () => {
    const driver = opened();
    commit(driver, puts(0, 30_000));
    const all = driver.machine.keyView(0).scan(0, 0, 30_000).keys;
    const kept = all.filter((_, at) => at % 100 === 0);
    const first = driver.machine.keyView(0).scan(0, 0, 100);
    commit(driver, all.filter((_, at) => at % 100 !== 0).map(effectFor.delete));
    const rest = driver.machine.keyView(0).scan(0, first.cursor, 300);
    expect(rest.cursor).toBe(0);
    expect(new Set([...first.keys.filter((key) => kept.includes(key)), ...rest.keys])).toEqual(
      new Set(kept),
    );
  });
});

describe('a collection', () => {
  it.each([1, 300])('of %d elements has no value for ops, but can be touched and set', (size) => {
    const driver = opened();
    const { machine } = driver;
    commit(driver, largeHash('h', size), [effectFor.put(storedKeyOf(1, 'h'), 'v')]);
    const wrongType = { code: Code.INVALID_ARGUMENT, message: expect.stringMatching(/WRONGTYPE/) };
    expect(driver.read('h')).toMatchObject(wrongType);
    const rejected = [opFor.getAndTouch('h', 5), { ...setOp('h', 'v'), returnPrevious: true }];
    expect(driver.write(rejected).exceptions).toMatchObject([wrongType, wrongType]);
    expect(driver.write([opFor.touch('h', 50)]).exceptions).toEqual([]);
    expect(machine.read(DecodedOp.of(opFor.ttl('h')), 0)).toMatchObject({ ttlMs: 50 });
    const { value } = machine.read(DecodedOp.of(opFor.scan('', { collections: true })), 0);
    const { keys } = decodeScanPage(value);
    expect(
      keys.map((shown) => [`${Buffer.from(shown.key)}`, shown.value.length, shown.type]),
    ).toEqual([['h', 0, 'hash']]);
    driver.set('h', 'plain');
    expect(driver.get('h')).toBe('plain');
    checkInvariants(machine);
  });
});
