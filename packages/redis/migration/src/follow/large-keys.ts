/**
 * Keeps large keys up to date at the cost of their changes. A key is copied once as of a known
 * replication offset, and then gets the commands after that offset. A hash needs no offset, because
 * its changed fields are read again. After any surprise, the key is copied whole again.
 *
 * For a stream or any key above 4 KiB, the import reads the key once more when it first changes,
 * and then copies only the changes. Such a key is still copied whole:
 *
 * - after a command that replaces it, such as `ZUNIONSTORE`, or that Cashe lacks, such as
 *   `XACKDEL`;
 * - if it is a list that gets both an `LMOVE` into it and an `LREM` or `LINSERT` between two
 *   copies;
 * - if it is not a hash and takes over 200 MiB in Redis, or if Redis forbids `MULTI` or `DUMP`.
 */
import {
  type Bytes,
  type CommandArgs,
  listOf,
  type Reply,
  VALUE_BYTES_MAX_LIMIT,
} from '@cashe/codec';
import { openPayload, RdbError, readValue } from '@cashe/commands';
import type { Destination } from '../destination/destination.js';
import { rejectionOf } from '../destination/page-writer.js';
import { checkedParts, pagesOf as pagesOfParts } from '../files/rdb-pages.js';
import { EXPIRY_MS_MAX, PAGE_BYTES, PAGE_ITEMS_MAX, type Page, Skip } from '../page.js';
import { fieldTtls, pagesOf, type RedisKey, timed, unlessRejected } from '../source/key-reader.js';
import { offsetIn } from '../source/redis-info.js';
import { type Readable, recordOf, textOf } from '../source/redis-source.js';
import { groupItemOf } from '../source/stream-reader.js';
import { type EditedKey, type KeyEdits, weightOf } from './key-edits.js';

/** A smaller key is as cheap to copy whole, unless it is a stream: each entry is a command. */
const LARGE_BYTES = 4 * 1024;
/** A scan tracks only streams up to this size, because most keys that it meets never change. */
const SCANNED_BYTES_MAX = 1024 * 1024;
/** Limit on the memory of a key in Redis, which serves nothing else while it dumps the key. */
const DUMPED_BYTES_MAX = 200 * 1024 * 1024;
/** How often the ends of a list are read if they keep growing beyond what was read. */
const READS_MAX = 4;

/** What the source held at one offset. */
interface Reading {
  readonly offset: number;
  /** The time from which a TTL among the replies counts. */
  readonly startMs: number;
  readonly replies: readonly Reply[];
}

export class LargeKeys {
  readonly #edits: KeyEdits;
  readonly #reach: (offset: number) => Promise<void>;

  /** `reach` resolves once `edits` has all commands before the offset. */
  constructor(edits: KeyEdits, reach: (offset: number) => Promise<void>) {
    this.#edits = edits;
    this.#reach = reach;
  }

  /**
   * Reads a whole key. If it is large, `update` can continue from there. `node` is the server whose
   * stream this follows, and `redis` also finds a key that has moved.
   */
  async *pagesOf(
    { node, redis, isScan }: { node: Readable; redis: Readable; isScan: boolean },
    database: number,
    source: RedisKey,
    onLoss: (what: string) => void,
  ): AsyncGenerator<Page> {
    const { key, type, bytes } = source;
    const isLarge = type === 'stream' || (bytes >= LARGE_BYTES && !isScan);
    const fits =
      isLarge && (type === 'hash' || bytes <= (isScan ? SCANNED_BYTES_MAX : DUMPED_BYTES_MAX));
    const edited = fits ? this.#edits.start(database, key, type) : undefined;
    if (edited !== undefined && type !== 'hash') {
      const reading = await this.#read(node, [['DUMP', key]]);
      if (reading !== undefined) {
        this.#edits.take(edited, reading.offset);
        if (yield* dumpedPages(textOf(reading.replies[0] ?? null), onLoss)) return;
      }
      this.#edits.stop(database, key);
    }
    yield* pagesOf(redis, source, onLoss);
  }

  /** Applies the key's changes so far. Resolves to false if it must be copied whole instead. */
  async update(
    redis: Readable,
    destination: Destination,
    database: number,
    key: Bytes,
  ): Promise<boolean> {
    const edited = this.#edits.get(database, key);
    if (edited === undefined) return false;
    const reading = await this.#readState(redis, key, edited);
    if (reading === undefined || this.#edits.get(database, key) !== edited) return false;
    const [ttlMs, size, ...rest] = reading.replies;
    if (typeof ttlMs !== 'number' || ttlMs === -2) return false;
    const edits = this.#edits.take(edited, reading.offset);
    const commands =
      edited.type === 'hash'
        ? await fieldWrites(redis, key, edits).catch(unlessRejected)
        : edited.type === 'list'
          ? listWrites(key, edits, rest)
          : [...edits, ...groupWrites(key, rest)];
    if (commands === undefined) return false;
    let written: Reply | undefined;
    for (const chunk of chunksOf(commands)) {
      const leftMs = Math.max(1, Math.round(reading.startMs + ttlMs - performance.now()));
      const expiry = ttlMs < 0 ? ['PERSIST', key] : ['PEXPIRE', key, String(leftMs)];
      const all = [['EXISTS', key], ...chunk, expiry, [edited.counter, key]];
      const unit = { commands: all, isTransaction: true, watches: [] };
      const replies = listOf((await destination.write(unit, database, key)) ?? null);
      // The key may have been evicted, or have expired here before its renewal arrived.
      if (replies[0] !== 1 || replies.some(rejectionOf)) return false;
      written = replies.at(-1);
    }
    return written === size;
  }

  /** Reads the TTL, the size, and what the commands do not tell. */
  async #readState(redis: Readable, key: Bytes, edited: EditedKey): Promise<Reading | undefined> {
    const depthAt = (offset: number): number =>
      Math.max(
        ...unknownEnds(edited.edits.filter((edit) => edit.offset < offset).map(({ args }) => args)),
      );
    for (let reads = 1; reads <= READS_MAX; reads++) {
      const depth = depthAt(Number.POSITIVE_INFINITY) * 2 ** reads;
      const ends = [
        ['LRANGE', key, '0', String(depth - 1)],
        ['LRANGE', key, String(-depth), '-1'],
      ];
      const reading = await this.#read(redis, [
        ['PTTL', key],
        [edited.counter, key],
        ...(depth > 0 ? ends : []),
        ...(edited.type === 'stream' ? [['XINFO', 'GROUPS', key]] : []),
      ]);
      if (reading === undefined || depthAt(reading.offset) <= depth) return reading;
    }
    return undefined;
  }

  /** Runs the commands atomically. Resolves to undefined if Redis does not allow that. */
  async #read(redis: Readable, commands: readonly CommandArgs[]): Promise<Reading | undefined> {
    const all = [['MULTI'], ['INFO', 'replication'], ...commands, ['EXEC']];
    const run = () => Promise.all(all.map((args) => redis.call(...args).catch(unlessRejected)));
    const [results, startMs] = commands[0]?.[0] === 'PTTL' ? await timed(run) : [await run(), 0];
    const [info = null, ...replies] = listOf(results.at(-1) ?? null);
    const offset = offsetIn(textOf(info));
    if (offset === undefined) return undefined;
    await this.#reach(offset);
    return { offset, startMs, replies };
  }
}

/** Returns false, without a page, for a payload that Cashe cannot read. */
function* dumpedPages(payload: Bytes, onLoss: (what: string) => void): Generator<Page, boolean> {
  const opened = openPayload(
    { charge: () => undefined, valueBytesMax: VALUE_BYTES_MAX_LIMIT },
    payload,
  );
  if (opened === undefined) return false;
  const { reader, version } = opened;
  let hasPages = false;
  try {
    const parts = readValue(reader, reader.byte(), version);
    for (const page of pagesOfParts(checkedParts({ parts }, reader, false), onLoss)) {
      hasPages = true;
      yield page;
    }
  } catch (error) {
    if (!(error instanceof RdbError)) throw error;
    if (hasPages) throw new Skip(`its dump ${error.message}`);
  }
  return hasPages;
}

/** There is always one chunk, which sets the TTL. */
function chunksOf(commands: readonly CommandArgs[]): CommandArgs[][] {
  const chunks: CommandArgs[][] = [[]];
  let bytes = 0;
  for (const args of commands) {
    if (bytes >= PAGE_BYTES) {
      chunks.push([]);
      bytes = 0;
    }
    chunks.at(-1)?.push(args);
    bytes += weightOf(args);
  }
  return chunks;
}

function isUnknownPush(args: CommandArgs): boolean {
  return args.length === 2 && args[0]!.endsWith('PUSH');
}

/** How far from each end of a list the elements that came from other lists can be. */
function unknownEnds(edits: readonly CommandArgs[]): [left: number, right: number] {
  const depths: [number, number] = [0, 0];
  for (const args of edits) {
    const side = args[0]!.startsWith('L') ? 0 : 1;
    if (isUnknownPush(args)) depths[side] += 1;
    else if (depths[side] > 0 && args[0]!.includes('PUSH')) depths[side] += args.length - 2;
  }
  return depths;
}

/**
 * Pushes a placeholder for each element from another list, and then overwrites the ends of the list
 * with those of the source. Returns undefined if a command would have to compare a placeholder.
 */
function listWrites(
  key: Bytes,
  edits: readonly CommandArgs[],
  [head = [], tail = []]: readonly Reply[],
): readonly CommandArgs[] | undefined {
  const first = edits.findIndex(isUnknownPush);
  if (first < 0) return edits;
  if (edits.slice(first).some(([name]) => name === 'LREM' || name === 'LINSERT')) return undefined;
  const [left, right] = unknownEnds(edits);
  const set = (element: Reply, at: number): CommandArgs => ['LSET', key, `${at}`, textOf(element)];
  return [
    ...edits.map((args) => (isUnknownPush(args) ? [...args, ''] : args)),
    ...listOf(head).slice(0, left).map(set),
    ...listOf(tail)
      .toReversed()
      .slice(0, right)
      .map((element, at) => set(element, -1 - at)),
  ];
}

/** Redis before 7.4 does not replicate how many entries a group has read. */
function groupWrites(key: Bytes, [groups = []]: readonly Reply[]): CommandArgs[] {
  return listOf(groups).map((group) => ['CASHE.XRESTORE', key, ...groupItemOf(recordOf(group))]);
}

async function fieldWrites(
  redis: Readable,
  key: Bytes,
  edits: readonly CommandArgs[],
): Promise<CommandArgs[]> {
  const all = [...new Set(edits.flatMap(fieldsOf))];
  const writes: CommandArgs[] = [];
  for (let first = 0; first < all.length; first += PAGE_ITEMS_MAX) {
    const names = all.slice(first, first + PAGE_ITEMS_MAX);
    const [[ttls, nowMs], ...values] = await Promise.all([
      fieldTtls(redis, key, names),
      ...names.map((name) => redis.call('HGET', key, name)),
    ]);
    for (const [at, name] of names.entries()) {
      const [value, ttlMs] = [values[at], ttls[at] ?? -1];
      const expiry = String(Math.min(nowMs + ttlMs, EXPIRY_MS_MAX));
      if (typeof value !== 'string' || ttlMs === 0 || ttlMs === -2)
        writes.push(['HDEL', key, name]);
      else if (ttlMs > 0) writes.push(['HSETEX', key, 'PXAT', expiry, 'FIELDS', '1', name, value]);
      else writes.push(['HSET', key, name, value]);
    }
  }
  return writes;
}

function fieldsOf([name = '', , ...rest]: CommandArgs): Bytes[] {
  const isCounted = /^H(SETEX|P)/.test(name);
  const items = isCounted ? rest.slice(rest.findIndex((word) => /^fields$/i.test(word)) + 2) : rest;
  return /SET|INCR/.test(name) ? items.filter((_, at) => at % 2 === 0) : items;
}
