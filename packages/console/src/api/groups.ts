/** Reads and changes the consumer groups of a stream. */
import type { Bytes } from '../ui/bytes.js';
import { bytesOf, type Command, type Database, itemsOf, type Reply } from './execute.js';
import { staleError, writeGuarded } from './guarded.js';

export interface GroupName {
  readonly key: Bytes;
  readonly name: Bytes;
}

export interface Group {
  readonly name: Bytes;
  readonly consumers: number;
  readonly pending: number;
  readonly lastId: string;
  /** The entries that it has yet to read. Deleting entries can make that unknown. */
  readonly lag: number | undefined;
}

export interface Consumer {
  readonly name: Bytes;
  readonly pending: number;
  readonly idleMs: number;
}

export interface PendingEntry {
  readonly id: string;
  readonly consumer: Bytes;
  readonly idleMs: number;
  readonly deliveries: number;
  /** For an entry that an SDK worker has handed back, the time until its next delivery. */
  readonly dueMs: number | undefined;
}

const PENDING_PER_PAGE = 50;
/** The SDK parks an entry at this consumer, until its idle time reaches DUE_IDLE_MS. */
const DELAYED = 'cashe:delayed';
const DUE_IDLE_MS = 365 * 24 * 3600 * 1000;

/** Returns a function that reads a field of a map, whether that is an object or a list of pairs. */
function fieldsOf(reply: Reply): (name: string) => Bytes {
  const map: object = Object(reply);
  const pairs: readonly (readonly [Reply, Reply])[] =
    'map' in map && Array.isArray(map.map) ? map.map : Object.entries(map);
  return (name) => bytesOf(pairs.find(([field]) => field === name)?.[1]);
}

export async function readGroups(db: Database, key: Bytes, signal: AbortSignal): Promise<Group[]> {
  const groups = itemsOf(await db.read(['XINFO', 'GROUPS', key], signal)).map(fieldsOf);
  return groups.map((field) => ({
    name: field('name'),
    consumers: Number(field('consumers')),
    pending: Number(field('pending')),
    lastId: field('last-delivered-id'),
    lag: field('lag') === '' ? undefined : Number(field('lag')),
  }));
}

export async function readConsumers(
  db: Database,
  { key, name }: GroupName,
  signal: AbortSignal,
): Promise<Consumer[]> {
  const consumers = itemsOf(await db.read(['XINFO', 'CONSUMERS', key, name], signal));
  return consumers.map(fieldsOf).map((field) => ({
    name: field('name'),
    pending: Number(field('pending')),
    idleMs: Number(field('idle')),
  }));
}

/** `next` is the `start` of the following page. */
export async function readPending(
  db: Database,
  { key, name }: GroupName,
  start: string,
  signal: AbortSignal,
): Promise<{ entries: PendingEntry[]; next: string | undefined }> {
  const rows = await db.read(['XPENDING', key, name, start, '+', PENDING_PER_PAGE + 1], signal);
  const entries = itemsOf(rows).map((row) => {
    const [id = '', consumer = '', idle, deliveries] = itemsOf(row).map((one) => bytesOf(one));
    const dueMs = consumer === DELAYED ? Math.max(0, DUE_IDLE_MS - Number(idle)) : undefined;
    return { id, consumer, idleMs: Number(idle), deliveries: Number(deliveries), dueMs };
  });
  return { entries: entries.slice(0, PENDING_PER_PAGE), next: entries[PENDING_PER_PAGE]?.id };
}

/** Runs the command unless the entry was acknowledged or redelivered since it was shown. */
async function changeEntry(
  db: Database,
  { key, name }: GroupName,
  shown: PendingEntry,
  command: Command,
): Promise<Reply | undefined> {
  const noun = 'pending entry';
  const reads = [['XPENDING', key, name, shown.id, shown.id, 1]];
  const writesFor = ([rows]: readonly Reply[]): Command[] => {
    const [id, consumer, , deliveries] = itemsOf(itemsOf(rows)[0]);
    if (id === undefined) throw new Error('The entry is no longer pending.');
    if (bytesOf(consumer) === shown.consumer && deliveries === shown.deliveries) return [command];
    throw staleError(noun);
  };
  return (await writeGuarded(db, { key, noun, reads, writesFor }))[0];
}

export async function acknowledge(
  db: Database,
  group: GroupName,
  entry: PendingEntry,
): Promise<void> {
  await changeEntry(db, group, entry, ['XACK', group.key, group.name, entry.id]);
}

export async function claim(
  db: Database,
  group: GroupName,
  entry: PendingEntry,
  consumer: Bytes,
): Promise<void> {
  const command = ['XCLAIM', group.key, group.name, consumer, 0, entry.id, 'JUSTID'];
  const ids = await changeEntry(db, group, entry, command);
  if (itemsOf(ids).length === 0)
    throw new Error('The entry was deleted, and is no longer pending.');
}
