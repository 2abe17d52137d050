/** Runs hash commands on real stores, beside a model, through snapshots and a migration. */
import { binaryOf, Code, decodeReply, encodeEffectList, unitOf } from '@cashe/codec';
import { Evaluator, hashItemsOf } from '@cashe/commands';
import { checkInvariants, SavedEntries } from '@cashe/store';
import { expect, it } from '@jest/globals';
import { restore, scanAll, snapshotOf } from '../../../../core/store/test/support/driver.js';
import { commitIn } from '../../../../core/store/test/support/effects.js';
import { Migration } from '../../../../core/store/test/support/migration.js';
import { seeded } from '../../../../core/store/test/support/random.js';

const KEYS = ['a', 'b', 'c', 'd'];
const budget = {
  ...{ bytesLeft: 1e8, unitBytesMax: 1e8, replyBytesLeft: 1e8 },
  workLimit: { check: () => undefined },
  isOverdue: () => false,
};
const numbered = (count) => Array.from({ length: count }, (_, at) => `field${at}`);
const listed = (names) => ['FIELDS', names.length, ...names];

/** Only a command that changes something gets an entry, so reads see unreclaimed fields. */
function run(driver, args, isPlain = false) {
  const evaluator = new Evaluator({
    ...{ wallOffsetMs: 1e12, defaultTtlMs: 0, valueBytesMax: 1 << 20, backlog: {} },
    view: driver.machine.keyView(driver.clusterTimeMs),
    random: () => 0.7,
    looked: () => undefined,
  });
  const request = { database: 0, protocol: 2, units: [unitOf(args.map(String))], scripts: [] };
  const { changes, replies } = evaluator.evaluate(request, { isReadOnly: false }, budget);
  // The first effect creates the collection, and its value selects the layout.
  if (isPlain) changes[0][0].value = '';
  const encoded = changes.map((effects) => binaryOf(encodeEffectList(effects)));
  if (encoded.length > 0) commitIn(evaluator.format, driver, [encoded]);
  return decodeReply(replies[0]);
}

function fill(driver, key, count, ttlMs) {
  const pairs = numbered(count).flatMap((name) => [name, 'value']);
  expect(run(driver, ['HSETEX', key, 'PX', ttlMs, 'FIELDS', count, ...pairs])).toBe(1);
}

class Model {
  /** Each field's value and remaining TTL. */
  hashes = new Map(KEYS.map((key) => [key, new Map()]));

  advance(ms) {
    for (const hash of this.hashes.values()) {
      for (const [name, [value, ttlMs]] of hash) {
        if (ttlMs <= ms) hash.delete(name);
        else hash.set(name, [value, ttlMs - ms]);
      }
    }
  }

  /** Makes a random change. Returns its command and the expected reply. */
  change(random) {
    const key = KEYS[random(4)];
    const hash = this.hashes.get(key);
    const isLarge = key < 'c';
    const names = numbered(isLarge ? 400 : 4).filter((_, at) => at === 0 || random(2) === 0);
    const found = names.filter((name) => hash.has(name));
    const [ttlMs, value, kind] = [1 + random(60), random(1000), random(10)];
    const pairs = names.flatMap((name) => [name, value]);
    if (kind < 4) {
      for (const name of names) hash.set(name, [value, kind === 0 ? Infinity : ttlMs]);
      if (kind === 0) return [['HSET', key, ...pairs], names.length - found.length];
      return [['HSETEX', key, 'PX', ttlMs, 'FIELDS', names.length, ...pairs], 1];
    }
    if (kind < 7) {
      const values = names.map((name) => hash.get(name)?.[0].toString() ?? null);
      for (const name of found) hash.set(name, [hash.get(name)[0], kind === 4 ? Infinity : ttlMs]);
      return [
        ['HGETEX', key, ...(kind === 4 ? ['PERSIST'] : ['PX', ttlMs]), ...listed(names)],
        values,
      ];
    }
    if (kind === 7) {
      for (const name of found) hash.delete(name);
      return [['HDEL', key, ...names], found.length];
    }
    if (kind === 8) {
      const [old, leftMs] = hash.get('field1') ?? [0, Infinity];
      hash.set('field1', [old + 1, leftMs]);
      return [['HINCRBY', key, 'field1', 1], old + 1];
    }
    const to = KEYS[KEYS.indexOf(key) ^ 1];
    if (hash.size > 0) this.hashes.set(to, new Map(hash));
    return [['COPY', key, to, 'REPLACE'], Math.sign(hash.size)];
  }

  check(driver, key) {
    const hash = this.hashes.get(key);
    const read = (name, ...args) => run(driver, [name, key, ...args]);
    const joined = (flat) =>
      flat
        .flatMap((name, at) => (at % 2 ? [] : `${name}=${flat[at + 1]}`))
        .sort()
        .join();
    const expected = joined([...hash].flatMap(([name, [value]]) => [name, value]));
    const scanned = [];
    for (let cursor = ''; cursor !== '0'; ) {
      const page = read('HSCAN', cursor || 0, 'COUNT', 30);
      cursor = page[0];
      scanned.push(...page[1]);
    }
    for (const flat of [scanned, read('HGETALL'), read('HRANDFIELD', 999, 'WITHVALUES')]) {
      expect(joined(flat)).toBe(expected);
    }
    expect([read('HLEN'), read('EXISTS')]).toEqual([hash.size, Math.sign(hash.size)]);
    expect(hash.has(read('HRANDFIELD'))).toBe(hash.size > 0);
    const ttls = numbered(20).map((name) => hash.get(name)?.[1] ?? -2);
    expect(read('HPTTL', ...listed(numbered(20)))).toEqual(
      ttls.map((ms) => (ms === Infinity ? -1 : ms)),
    );
  }
}

/** Begins a snapshot. The result restores it, replays the log since, and compares the digests. */
function snapshotted(driver) {
  const { machine, log } = driver;
  const index = machine.appliedIndex;
  machine.beginSnapshot();
  return () => {
    const replica = restore(scanAll(machine, 65_536), index);
    for (const entry of log.slice(index)) replica.apply(replica.appliedIndex + 1, entry, undefined);
    expect(replica.digest()).toEqual(machine.digest());
    checkInvariants(machine);
  };
}

it.each([1, 2, 3, 4])('expires fields as the model does, also in a new shard: seed %d', (seed) => {
  const random = seeded(seed + Number(process.env.TEST_SEED ?? 0));
  const [model, migration] = [new Model(), new Migration()];
  const { source, target } = migration;
  (seed % 2 ? source : target).clock(5e9);
  let verifiers = [];
  for (let step = 0; step < 240; step++) {
    const owner = step <= 170 ? source : target;
    const ms = random(8);
    for (const driver of [source, target]) driver.clusterTimeMs += ms;
    model.advance(ms);
    model.check(owner, KEYS[random(4)]);
    const [command, reply] = model.change(random);
    expect(run(owner, command)).toEqual(reply);
    if (step === 60) migration.begin();
    if (step >= 60 && step < 170) expect(migration.copy(random(2) ? 1 : 100)).toBe(Code.OK);
    if (step === 170) expect(migration.finish()).toBe(Code.OK);
    if (step % 20 !== 0) continue;
    for (const verify of verifiers) verify();
    verifiers = [source, target].map(snapshotted);
  }
});

it('reclaims the fields of an imported hash only once its slot is open', () => {
  const migration = new Migration();
  const { source, target } = migration;
  fill(source, 'hash', 500, 10);
  migration.begin();
  while (!migration.isAtEnd) migration.copy();
  target.clock(10);
  expect([target.machine.stats().entries, target.machine.nextExpiryMs()]).toEqual([1, Infinity]);
  migration.finish();
  target.clock(10);
  expect(target.machine.stats()).toMatchObject({ entries: 0, fieldExpiries: 500 });
});

it('hides many expired fields at once, and reclaims them in steps', () => {
  const { source } = new Migration();
  const { machine } = source;
  run(source, ['HSET', 'hash', 'lasting', 'value']);
  const { bytes } = machine.stats();
  fill(source, 'hash', 5000, 10);
  const reclaimed = [9, 10, 10, 10].map((timeMs) => {
    source.clock(timeMs);
    expect(run(source, ['HLEN', 'hash'])).toBe(timeMs < 10 ? 5001 : 1);
    return machine.stats().fieldExpiries;
  });
  expect(reclaimed).toEqual([0, 2000, 4000, 5000]);
  expect([machine.stats().bytes, machine.nextExpiryMs()]).toEqual([bytes, Infinity]);
});

it('reclaims fields in a full cache, and does not revive a flushed hash', () => {
  const { source } = new Migration({ eviction: 'noeviction', entriesMax: 1 });
  for (const isFlushed of [false, true]) {
    run(source, ['HSET', 'hash', 'lasting', 'value']);
    fill(source, 'hash', 500, 10);
    source.clusterTimeMs += 10;
    if (isFlushed) run(source, ['FLUSHDB']);
    else source.entry({});
    expect(source.machine.nextExpiryMs()).toBe(Infinity);
    expect(run(source, ['HKEYS', 'hash'])).toEqual(isFlushed ? [] : ['lasting']);
  }
});

it('gives TTLs to a hash that an older release has stored in the plain layout', () => {
  const migration = new Migration();
  const { source, target } = migration;
  const expire = ['HPEXPIRE', 'hash', 10, ...listed(['a'])];
  run(source, ['HSET', 'hash', 'a', 1, 'b', 2], true);
  expect(run(source, expire)).toEqual([1]);
  target.clock(1000);
  migration.begin();
  migration.finish();
  expect(run(target, ['HPTTL', 'hash', ...listed(['a', 'b'])])).toEqual([10, -1]);
});

it('backs up the remaining TTLs of a migrated hash, without its expired fields', () => {
  const migration = new Migration();
  const { source, target } = migration;
  fill(source, 'hash', 1500, 100);
  fill(source, 'hash', 1499, 30);
  target.clock(1000);
  migration.begin();
  migration.finish();
  const parts = new SavedEntries(1030).push(snapshotOf(target.machine));
  const items = parts.flatMap(({ content, hashTimeMs }) => hashItemsOf(content, hashTimeMs));
  expect(items).toEqual([['field1499', 'value', '70']]);
});
