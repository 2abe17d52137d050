/** Replays the commands of newer servers, and those that only servers write, except for streams. */
import { type Bytes, type CommandArgs, listOf, redisSlotOf } from '@cashe/codec';
import { PAGE_ITEMS_MAX } from '../../page.js';
import { RedisError, textOf } from '../../source/redis-source.js';
import type { Form, Replay } from './replay.js';

/** `first` is a byte of the first key; `once` and `twice` have the bits set in that many others. */
const BIT_OPERATIONS: ReadonlyMap<string, (first: number, once: number, twice: number) => number> =
  new Map([
    ['DIFF', (first, once) => first & ~once],
    ['DIFF1', (first, once) => ~first & once],
    ['ANDOR', (first, once) => first & once],
    ['ONE', (first: number, once: number, twice: number) => (first ^ once) & ~twice],
  ]);

export const keyForms: Readonly<Record<string, Form>> = {
  SET(replay, args) {
    const at = args.findIndex((word, index) => index > 2 && /^ifd?(eq|ne)$/i.test(word));
    replay.runAll(at < 0 ? args : args.toSpliced(at, 2));
  },
  MSETEX(replay, args) {
    const end = Math.min(args.length, 2 + 2 * Number(args[1]));
    const expiry = args.slice(end).filter((word) => !/^[nx]x$/i.test(word));
    for (let at = 2; at < end; at += 2) replay.run('SET', ...args.slice(at, at + 2), ...expiry);
  },
  DELEX: (replay, args) => replay.run('DEL', ...args.slice(1, 2)),
  DELIFEQ: (replay, args) => replay.run('DEL', ...args.slice(1, 2)),
  RESTORE: restore,
  'RESTORE-ASKING': restore,
  BITOP: combineBits,
  ZUNIONSTORE: combineSets,
  ZINTERSTORE: combineSets,
  // It changes only the encoding.
  PFDEBUG: () => undefined,
  TRIMSLOTS: (replay, args) => deleteSlots(replay, args.slice(3)),
  SFLUSH: (replay, args) => deleteSlots(replay, args.slice(1)),
  CLUSTER(replay, [, action = '', slot = '']) {
    if (/^flushslot$/i.test(action)) deleteSlots(replay, [slot, slot]);
    // Valkey logs the steps of a slot migration, which change no key.
    else if (!/^syncslots$/i.test(action)) throw new RedisError('ERR unknown command');
  },
};

/** Redis before 7 logs a relative TTL, and counts it from the time of loading. */
function restore(
  replay: Replay,
  [, key = '', ttl = '', payload = '', ...options]: CommandArgs,
): void {
  const isRelative = Number(ttl) > 0 && !options.some((word) => /^absttl$/i.test(word));
  replay.run(
    'RESTORE',
    key,
    isRelative ? String(Date.now() + Number(ttl)) : ttl,
    payload,
    ...options,
  );
}

function combineBits(replay: Replay, args: CommandArgs): unknown {
  const [, name = '', destination = '', ...keys] = args;
  const operation = BIT_OPERATIONS.get(name.toUpperCase());
  if (operation === undefined) return replay.runAll(args);
  const [first = '', ...others] = keys.map((key) => textOf(replay.run('GET', key)));
  const result = Buffer.alloc(
    others.reduce((most, { length }) => Math.max(most, length), first.length),
  );
  for (let at = 0; at < result.length; at++) {
    let [once, twice] = [0, 0];
    for (const other of others) {
      twice |= once & other.charCodeAt(at);
      once |= other.charCodeAt(at);
    }
    result[at] = operation(first.charCodeAt(at), once, twice);
  }
  return result.length === 0
    ? replay.run('DEL', destination)
    : replay.run('SET', destination, result.toString('latin1'));
}

/** With AGGREGATE COUNT, a member's score is the sum of the weights of the sets that have it. */
function combineSets(replay: Replay, args: CommandArgs): void {
  const [name, destination = '', count] = args;
  const keys = args.slice(3, 3 + Number(count));
  const options = args.slice(3 + keys.length).map((word) => word.toUpperCase());
  const at = options.indexOf('COUNT');
  if (at < 0) {
    replay.runAll(args);
    return;
  }
  const weights = options.includes('WEIGHTS') ? options.slice(options.indexOf('WEIGHTS') + 1) : [];
  const scores = new Map<Bytes, number>();
  for (const [index, key] of keys.entries()) {
    const weight = Number((weights[index] ?? '1').replace(/INF(INITY)?/, 'Infinity'));
    for (const member of listOf(replay.run('ZUNION', '1', key)).map(textOf)) {
      scores.set(member, (scores.get(member) ?? 0) + weight || 0);
    }
  }
  replay.run(name!, destination, String(keys.length), ...keys);
  for (const [member, score] of scores)
    replay.run('ZADD', destination, 'XX', String(score), member);
}

/** `bounds` has the first and the last slot of each range. */
function deleteSlots(replay: Replay, bounds: readonly Bytes[]): void {
  const isDeleted = (slot: number): boolean =>
    bounds.some(
      (first, at) => at % 2 === 0 && slot >= Number(first) && slot <= Number(bounds[at + 1]),
    );
  let cursor = '0';
  do {
    const [next = '0', keys = []] = listOf(
      replay.run('SCAN', cursor, 'COUNT', String(PAGE_ITEMS_MAX)),
    );
    for (const key of listOf(keys).map(textOf))
      if (isDeleted(redisSlotOf(key))) replay.run('DEL', key);
    cursor = textOf(next);
  } while (cursor !== '0');
}
