/**
 * Checks the store's incrementally maintained counters, digests and structures against a full
 * recount. This visits every record, so only tests and the simulator use it.
 */
import {
  EXTENDED_KEY_MARK,
  IDEMPOTENCY_DATABASE,
  idempotencyCharge,
  type Settings,
  settingRules,
  shardBytesMin,
} from '@cashe/codec';
import type { ElementTree } from './collections/element-tree.js';
import { checkValue, layoutOf } from './collections/layouts.js';
import { checkReferences, checkTree, holds } from './collections/tree-check.js';
import type { CopyOnWriteList, Linked } from './copy-on-write-list.js';
import { DigestSum } from './digest/digest-sum.js';
import { Hash64 } from './digest/hash.js';
import type { Capacity } from './engine/capacity.js';
import type { Engine } from './engine/engine.js';
import { Counter, NONE, STRING_TYPE, Word } from './engine/records.js';
import { addSum } from './engine/string-edits.js';
import { LINK_BYTES } from './engine/tags.js';
import { hashContent } from './engine/written.js';
import { StateMachineError } from './error.js';
import { TTL_BYTES } from './record-bytes.js';
import { responseBytes, SESSION_OVERHEAD_BYTES } from './sessions/response-bytes.js';
import type { Session } from './sessions/session.js';
import type { SessionTable } from './sessions/session-table.js';
import { Store } from './store.js';
import type { StateMachine } from './types.js';

/** What a store does not record, although it decides how far the store may exceed its limits. */
export interface StorePast {
  /** The number of merges that the cluster has begun. */
  readonly merges?: number;
  /** Whether Redis commands have run. Only they may use the consumers' reserve. */
  readonly hasCommands?: boolean;
}

/** Throws a StateMachineError that names the first invariant that does not hold. */
export function checkInvariants(machine: StateMachine, past: StorePast = {}): void {
  const { merges = 0, hasCommands = false } = past;
  if (!(machine instanceof Store))
    throw new StateMachineError('the state machine was not created by @cashe/store');
  const settings = machine.settings();
  // A lowered limit is reached gradually, so usage may exceed the limits after a settings change.
  const hasInitialSettings = machine.settingsRevision() === 1;
  checkRecords(machine.engine, machine.genesis.hashSeed);
  const isKept = settings.eviction === 'lru' && !machine.engine.capacity.isShrinking;
  // Copying a large collection can also exceed the limits, until eviction has caught up.
  const isStrict = hasInitialSettings && !machine.engine.records.hasKinds;
  // A group with a grant has limits of its own, which an import can raise above the node's.
  const hasGrant = machine.slots.state.grant !== undefined;
  // A shard's limits have a minimum, so two tiny shards can hold more than their merged one gets.
  const minimums = isKept || machine.slots.state.reshard === undefined ? 0 : 2 * merges;
  const mayUseReserve = hasCommands && settings.eviction !== 'lru';
  if (!hasGrant && (isStrict || isKept)) {
    checkLimits(machine.engine.capacity, settings, minimums, mayUseReserve ? 1 : 0);
  }
  checkSessions(machine.sessions, hasInitialSettings ? settings : undefined);
  checkSlots(machine);
  const { nodeId, nodeUid } = { nodeId: new Set<string>(), nodeUid: new Set<string>() };
  for (const node of machine.nodes()) {
    nodeId.add(node.nodeId);
    nodeUid.add(node.nodeUid);
  }
  equal('distinct node ids', nodeId.size, machine.nodes().length);
  equal('distinct node uids', nodeUid.size, machine.nodes().length);
}

/** Keys in slots of other groups may exist only while a migration or its cleanup is in progress. */
function checkSlots({ engine, slots }: Store): void {
  const { giving, hasStrays, taking } = slots.state;
  if (!slots.isPartial || hasStrays || giving !== undefined) return;
  for (const record of liveRecords(engine)) {
    const item = engine.pages.peek(record);
    holds('keys are in owned slots', slots.has(item) || (!!taking && slots.takes(item)));
  }
}

function checkRecords(engine: Engine, hashSeed: number): void {
  const { ttlTable, list, pages, records } = engine;
  const live = liveRecords(engine);
  const sum = new DigestSum();
  let [dataBytes, heaped, ttls, ttlDataBytes, idempotencyBytes] = [0, 0, 0, 0, 0];
  for (const record of live) {
    checkRecord(engine, record, hashSeed);
    sum.add(engine.digests.of(record));
    if (ttlTable.has(records.ttlIdOf(record))) heaped++;
    if (records.isIdempotency(record)) {
      idempotencyBytes += idempotencyCharge(pages.dataBytes(record));
      continue;
    }
    dataBytes += pages.dataBytes(record);
    if (records.ttlIdOf(record) !== NONE) {
      ttls++;
      ttlDataBytes += engine.dataBytesOf(record);
    }
  }
  checkPages(engine);
  equal('entries', engine.entries, live.length);
  equal('records', records.count, live.length + list.preImageCount);
  equal('charged entries', engine.capacity.entries, live.length - engine.idempotency.count);
  equal('bytes of idempotency records', engine.idempotency.bytes, idempotencyBytes);
  equal('bytes of keys and values', engine.capacity.dataBytes, dataBytes);
  equal('times to live', engine.capacity.ttls, ttls);
  equal('bytes of entries with a TTL', engine.capacity.ttlDataBytes, ttlDataBytes);
  equal('TTLs in the heap', ttlTable.size, heaped);
  checkTags(engine, live);
  checkLocks(engine, live);
  checkCollections(engine, live);
  checkDatabases(engine, live);
  holds('the heap is ordered', ttlTable.isOrdered());
  holds('the digest is the sum of the records', sum.equals(engine.sum));
  checkOrder(engine, live);
}

function checkPages({ list, pages, records }: Engine): void {
  const items = new Map<string, { page: number; bytes: number; isLive: boolean }>();
  for (let record = list.first(); record !== NONE; record = list.next(record)) {
    const page = records.pageOf(record);
    const place = `${page}:${records.offsetOf(record)}`;
    const isLive = records.isLive(record) || items.get(place)?.isLive === true;
    items.set(place, { page, bytes: pages.itemBytes(record), isLive });
  }
  const pageBytes = new Map<number, number>();
  let keptBytes = 0;
  for (const { bytes, isLive, page } of items.values()) {
    pageBytes.set(page, (pageBytes.get(page) ?? 0) + bytes);
    if (!isLive) keptBytes += bytes;
  }
  for (const [page, found] of pages.liveBytes()) {
    equal(`live bytes of page ${page}`, found, pageBytes.get(page) ?? 0);
  }
  equal('bytes that only pre-images hold', pages.keptBytes, keptBytes);
}

function checkCollections(engine: Engine, live: readonly number[]): void {
  const { capacity, collections, list, pages, records } = engine;
  const trees: ElementTree[] = [];
  let treeBytes = 0;
  for (const record of live) {
    const tree = collections.treeOf(record);
    if (records.typeOf(record) === STRING_TYPE) {
      holds('a string has no elements', tree === undefined);
      continue;
    }
    checkValue(records.typeOf(record), pages.peek(record));
    holds('only small collections are packed', engine.elementsOf(record).isSmall === !tree);
    if (tree === undefined) continue;
    checkTree(tree);
    const { header } = layoutOf(records.typeOf(record), pages.peek(record));
    holds('a tree has the layout that its record names', tree.layout.header === header);
    trees.push(tree);
    treeBytes += tree.elementBytes;
  }
  equal('large collections', collections.size, trees.length);
  equal('bytes of large collections', capacity.treeBytes, treeBytes);
  const hasForks = list.hasSnapshotPoint || list.preImageCount > 0 || engine.walk !== undefined;
  checkReferences(collections.memory, trees, !hasForks);
}

function checkDatabases(engine: Engine, live: readonly number[]): void {
  const { databases, pages, records, slotCounts } = engine;
  const sizes = new Array<number>(IDEMPOTENCY_DATABASE + 1).fill(0);
  const expiring = [...sizes];
  let flushed = 0;
  for (const record of live) {
    const { bytes, keyStart } = pages.peek(record);
    const database = bytes[keyStart] === EXTENDED_KEY_MARK ? bytes[keyStart + 1]! : 0;
    equal('the database of a record', records.databaseOf(record), database);
    if (databases.isFlushed(record)) flushed++;
    else sizes[database]!++;
    if (!databases.isFlushed(record) && records.ttlIdOf(record) !== NONE) expiring[database]!++;
  }
  for (const [database, size] of sizes.entries()) {
    equal('keys of a database', databases.size(database), size);
    equal('TTLs of a database', databases.expiring[database]!, expiring[database]!);
    const inSlots = slotCounts.count(database, () => true);
    equal('keys in the slots of a database', inSlots, size);
  }
  holds('a flush is pending while its records remain', databases.isFlushing === flushed > 0);
}

function checkLocks(engine: Engine, live: readonly number[]): void {
  const { capacity, locks, pages, records, tags } = engine;
  const held = live.filter((record) => locks.has(record));
  let dataBytes = 0;
  for (const record of held) {
    holds('a lock has a TTL', records.ttlIdOf(record) !== NONE);
    dataBytes += pages.dataBytes(record) + tags.bytesOfRecord(record);
  }
  equal('locks', locks.size, held.length);
  equal('charged locks', capacity.lockUsage.entries, held.length);
  equal('bytes of locks', capacity.lockUsage.dataBytes, dataBytes);
}

/**
 * Checks that each tag lists exactly the records that have it, in LRU order, and that the memory
 * counted for tags matches.
 */
function checkTags({ capacity, tags }: Engine, live: readonly number[]): void {
  const expected = new Map<string, number[]>();
  for (const record of live) {
    for (const name of tags.namesOf(record)) {
      expected.set(name, [...(expected.get(name) ?? []), record]);
    }
  }
  let bytes = 0;
  for (const [name, found] of tags.lists()) {
    const known = expected.get(name) ?? [];
    equal(`keys with the tag ${name}`, found.length, known.length);
    holds(
      `keys with the tag ${name} are in order`,
      known.every((one, at) => one === found[at]),
    );
    expected.delete(name);
    if (found.length > 0) bytes += tags.bytesOf([name]) + (found.length - 1) * LINK_BYTES;
  }
  equal('tags missing from the tag table', expected.size, 0);
  equal('bytes of tags', capacity.tagBytes, bytes);
}

/** Every live key is in the scan index or queued for it, and the index holds nothing else. */
function checkOrder({ order, pages }: Engine, live: readonly number[]): void {
  const tree = order.partial;
  if (tree === undefined) return;
  holds('the B+ tree is well formed', tree.isWhole());
  const waiting = order.waiting();
  const placed = live.filter((record) => tree.has(record));
  holds(
    'every key is in the B+ tree or queued',
    live.every((record) => tree.has(record) || waiting.has(record)),
  );
  equal('keys in the B+ tree', tree.size, placed.length);
  const place = tree.first();
  let before: number = NONE;
  let count = 0;
  for (let record = tree.recordAt(place); record !== NONE; record = tree.recordAt(place)) {
    holds('keys ascend', before === NONE || pages.compareKey(before, pages.peek(record)) < 0);
    before = record;
    place.at++;
    count++;
  }
  equal('keys reachable through the leaves', count, placed.length);
}

/**
 * Returns the live records, least recently used first, after checking the LRU list's links and
 * order.
 */
function liveRecords({ capacity, list, locks, records }: Engine): number[] {
  const live: number[] = [];
  let preImages = 0;
  let before = NONE;
  for (let record = list.first(); record !== NONE; record = list.next(record)) {
    equal('next and previous links agree', records.word(record, Word.prev), before);
    const stamp = records.counter(record, Counter.stamp);
    if (before !== NONE) {
      const stampBefore = records.counter(before, Counter.stamp);
      const followsPreImage = records.snapshotNumberOf(before) !== 0 && stamp === stampBefore;
      holds('LRU stamps ascend', stamp > stampBefore || followsPreImage);
    }
    holds('no stamp exceeds the latest one', stamp <= list.moves);
    if (records.snapshotNumberOf(record) === 0) live.push(record);
    else preImages++;
    before = record;
  }
  equal('pre-images', list.preImageCount, preImages);
  const needsTtl = capacity.evictsOnlyTtls;
  const victim = live.find(
    (one) =>
      !locks.has(one) &&
      !records.isIdempotency(one) &&
      (!needsTtl || records.ttlIdOf(one) !== NONE),
  );
  equal('the eviction cursor is at the first victim', list.coldest(needsTtl), victim ?? NONE);
  return live;
}

function checkLimits(
  capacity: Capacity,
  settings: Settings,
  minimums: number,
  reserves: number,
): void {
  const { chargedBytes: bytes, chargedEntries: entries, ttls } = capacity;
  const { bytesMax, entriesMax, eviction } = settings;
  // Keys with a TTL may exceed the limits by their share.
  const hasShare = capacity.hasTtlShare && capacity.evictsOnlyTtls;
  if (hasShare && capacity.isWithin) return;
  // A touch can give one key too many a TTL. The excess then stays until the next entry evicts it.
  const fitsPinned =
    capacity.pinnedBytes <= bytesMax && (entriesMax === 0 || capacity.pinnedEntries <= entriesMax);
  const share = hasShare && fitsPinned ? 1 / 2 : 0;
  // Under `noeviction` a touch may add a TTL to a full cache, so TTL overhead may exceed the limit.
  const excess = eviction === 'noeviction' ? TTL_BYTES * ttls : share * capacity.reserveBytes;
  const bytesMin = Math.min(bytesMax, shardBytesMin(settings.valueBytesMax));
  const allowed = bytesMax + minimums * bytesMin + reserves * capacity.reserveBytes;
  holds('bytesMax is respected', bytes - excess <= allowed);
  const entriesExcess = minimums + (share + reserves) * capacity.reserveEntries;
  holds('entriesMax is respected', entriesMax === 0 || entries <= entriesMax + entriesExcess);
}

function checkRecord(engine: Engine, record: number, hashSeed: number): void {
  const { ttlTable, pages, records } = engine;
  const item = pages.peek(record);
  const name = `record ${record}`;
  const [revision, version, stamp] = [Counter.revision, Counter.version, Counter.stamp].map(
    (counter) => records.counter(record, counter),
  ) as [number, number, number];
  equal(`the index has ${name}`, engine.stored(item), record);
  holds(`${name} has a version`, version >= 1 && version <= revision);
  holds(`${name} has no future revision`, revision <= engine.revision);
  const hash = new Hash64();
  hash.key(hashSeed, item.bytes, item.keyStart, item.keyEnd);
  if (engine.edits.isSummed(item.valueEnd - item.valueStart, revision)) addSum(hash, item);
  else hash.bytes(item.bytes, item.valueStart, item.valueEnd);
  const type = records.typeOf(record);
  if (type !== STRING_TYPE) hashContent(hash, { type, tree: engine.collections.treeOf(record) });
  equal(`hash of ${name}`, records.word(record, Word.contentHigh), hash.high);
  equal(`hash of ${name}`, records.word(record, Word.contentLow), hash.low);
  const ttlId = records.ttlIdOf(record);
  if (ttlId === NONE) return;
  holds(`${name} has a valid TTL`, ttlTable.ttlMs(ttlId) > 0 && ttlTable.expireAtMs(ttlId) > 0);
  const waits = stamp > engine.restart.walked && stamp <= engine.restart.boundary;
  holds(`${name} is in the heap unless its TTL awaits a restart`, ttlTable.has(ttlId) !== waits);
}

/** `settings` is undefined if the table may still exceed limits that were lowered. */
function checkSessions(table: SessionTable, settings: Settings | undefined): void {
  const { sessionsMax, sessionWindow } = settings ?? {
    sessionsMax: settingRules.sessionsMax.max,
    sessionWindow: settingRules.sessionWindow.max,
  };
  const live = liveOf(table.list);
  const sum = new DigestSum();
  let bytes = 0;
  let lastUsedMs = 0;
  for (const session of live) {
    holds('sessions are in order of last use', session.lastUsedMs >= lastUsedMs);
    lastUsedMs = session.lastUsedMs;
    sum.add(table.digestOf(session));
    for (const { digestHigh, digestLow } of session.batches) {
      sum.add({ high: digestHigh, low: digestLow });
    }
    bytes += checkSession(table, session, sessionWindow);
  }
  equal('sessions', table.size, live.length);
  equal('session bytes', table.bytes, bytes);
  holds('the digest is the sum of the sessions', sum.equals(table.sum));
  holds('sessionsMax is respected', live.length <= sessionsMax);
}

/** Checks the session, and returns the bytes that it counts against `sessionBytesMax`. */
function checkSession(table: SessionTable, session: Session, windowMax: number): number {
  const { appliedSequence, batches, firstOutstanding, id } = session;
  holds(`the table has session ${id}`, table.get(id) === session);
  equal(`batches of session ${id}`, batches.length, appliedSequence - firstOutstanding + 1);
  holds(`session ${id} stays within its window`, batches.length <= windowMax);
  let bytes = SESSION_OVERHEAD_BYTES + session.ownerBytes;
  for (const batch of batches) {
    equal(`response bytes of session ${id}`, batch.bytes, responseBytes(batch.response));
    bytes += batch.bytes;
  }
  return bytes;
}

/** Returns the live nodes, least recently used first, after checking the list's links and order. */
function liveOf<N extends Linked<N>>(list: CopyOnWriteList<N>): N[] {
  const live: N[] = [];
  let preImages = 0;
  let before: N | undefined;
  for (let node = list.first(); node !== undefined; node = node.next) {
    holds('next and previous links agree', node.prev === before);
    if (before !== undefined) {
      const isClone = before.preImageOf !== 0 && node.stamp === before.stamp;
      holds('LRU stamps ascend', node.stamp > before.stamp || isClone);
    }
    if (node.preImageOf === 0) live.push(node);
    else preImages++;
    before = node;
  }
  equal('pre-images', list.preImageCount, preImages);
  holds('no stamp exceeds the latest one', before === undefined || before.stamp <= list.moves);
  holds('the eviction cursor is at the first live node', list.coldest() === live[0]);
  return live;
}

function equal(what: string, found: number, expected: number): void {
  if (found !== expected) {
    throw new StateMachineError(`invariant: ${what}: ${found}, recounted ${expected}`);
  }
}
