/** Replays the stream commands of Redis 8 with the commands that Cashe has. */
import { type Bytes, type CommandArgs, listOf } from '@cashe/codec';
import { PRODUCERS_LOST } from '@cashe/commands';
import { PAGE_ITEMS_MAX } from '../../page.js';
import { recordOf, textOf } from '../../source/redis-source.js';
import { loggedTrimOf } from '../../stream-trim.js';
import type { Form, Replay } from './replay.js';

const DELIVERIES_MAX = '9223372036854775807';

export const streamForms: Readonly<Record<string, Form>> = {
  XADD: addOrTrim,
  XTRIM: addOrTrim,
  XDELEX(replay, args) {
    for (const id of idsOf(args, 2)) remove(replay, args[1]!, id, policyOf(args.slice(2)));
  },
  XACKDEL(replay, args) {
    for (const id of idsOf(args, 3)) {
      if (replay.run('XACK', args[1]!, args[2]!, id) === 1)
        remove(replay, args[1]!, id, policyOf(args.slice(3)));
    }
  },
  XCLAIM(replay, args) {
    // A rewrite stores each pending entry in this form, also one that the stream no longer has.
    if (args.length !== 12 || args[10] !== 'JUSTID') return replay.runAll(args);
    const [, key = '', group = '', consumer = '', , id = '', , time = '', , deliveries = ''] = args;
    return replay.run('CASHE.XRESTORE', key, 'PENDING', group, consumer, id, time, deliveries);
  },
  XNACK: release,
  // It only limits the idempotency records.
  XCFGSET: () => undefined,
  XIDMPRECORD: (replay) => replay.lose(PRODUCERS_LOST),
};

function addOrTrim(replay: Replay, args: CommandArgs): void {
  const { plain, trim, policy, hasProducer } = loggedTrimOf(args);
  const key = args[1] ?? '';
  if (hasProducer) replay.lose(PRODUCERS_LOST);
  if (policy === 'KEEPREF') {
    replay.runAll(plain.toSpliced(2, 0, ...trim));
    return;
  }
  if (args[0] === 'XADD') replay.runAll(plain);
  if (trim.length > 0) trimEach(replay, key, trim, policy);
}

/** With ACKED, a trim passes over the entries that a group still needs. */
function trimEach(
  replay: Replay,
  key: Bytes,
  [bound, threshold = '']: readonly Bytes[],
  policy: string,
): void {
  let excess = bound === 'MAXLEN' ? Number(replay.run('XLEN', key)) - Number(threshold) : Infinity;
  if (bound === 'MINID' && /^0(-0)?$/.test(threshold)) return;
  const end =
    bound === 'MAXLEN' ? '+' : `(${threshold.includes('-') ? threshold : `${threshold}-0`}`;
  const groups = groupsOf(replay, key);
  let isOldest = true;
  for (let start = '-'; excess > 0; ) {
    const entries = listOf(
      replay.run('XRANGE', key, start, end, 'COUNT', String(Math.min(excess, PAGE_ITEMS_MAX))),
    );
    if (entries.length === 0) return;
    for (const id of entries.map((entry) => textOf(listOf(entry)[0] ?? null))) {
      start = `(${id}`;
      if (policy === 'ACKED' && groups.some(({ lastId }) => isAfter(id, lastId))) return;
      if (!unreference(replay, key, id, policy, groups)) isOldest = false;
      else {
        // Unlike XDEL, a trim does not record the greatest deleted ID.
        if (isOldest)
          replay.run('XTRIM', key, 'MAXLEN', String(Number(replay.run('XLEN', key)) - 1));
        else replay.run('XDEL', key, id);
        excess -= 1;
      }
    }
  }
}

interface Group {
  readonly name: Bytes;
  readonly lastId: Bytes;
}

function groupsOf(replay: Replay, key: Bytes): Group[] {
  return listOf(replay.run('XINFO', 'GROUPS', key))
    .map(recordOf)
    .map((group) => ({
      name: group.get('name') ?? '',
      lastId: group.get('last-delivered-id') ?? '',
    }));
}

function remove(replay: Replay, key: Bytes, id: Bytes, policy: string): void {
  if (unreference(replay, key, id, policy, groupsOf(replay, key))) replay.run('XDEL', key, id);
}

/** Applies the policy to the groups, and returns whether it allows the entry's deletion. */
function unreference(
  replay: Replay,
  key: Bytes,
  id: Bytes,
  policy: string,
  groups: readonly Group[],
): boolean {
  if (policy === 'DELREF') for (const { name } of groups) replay.run('XACK', key, name, id);
  const needs = ({ name, lastId }: Group): boolean =>
    isAfter(id, lastId) || deliveriesOf(replay, key, name, id) !== undefined;
  return policy !== 'ACKED' || !groups.some(needs);
}

/** A released entry is pending for the consumer without a name, and can be claimed at once. */
function release(replay: Replay, args: CommandArgs): void {
  const [, key = '', group = '', mode = ''] = args;
  const words = args.slice(4).map((word) => word.toUpperCase());
  const count = words.includes('RETRYCOUNT') ? words[words.indexOf('RETRYCOUNT') + 1] : undefined;
  for (const id of idsOf(args, 4)) {
    const old = deliveriesOf(replay, key, group, id);
    const isForced =
      words.includes('FORCE') && listOf(replay.run('XRANGE', key, id, id)).length > 0;
    if (old === undefined && !isForced) continue;
    const counted = (old ?? 0n) - (old && /^silent$/i.test(mode) ? 1n : 0n);
    const deliveries = count ?? (/^fatal$/i.test(mode) ? DELIVERIES_MAX : String(counted));
    replay.run('CASHE.XRESTORE', key, 'PENDING', group, '', id, '0', deliveries);
  }
}

/** Returns undefined if the entry is not pending. */
function deliveriesOf(replay: Replay, key: Bytes, group: Bytes, id: Bytes): bigint | undefined {
  const [pending] = listOf(replay.run('XPENDING', key, group, id, id, '1'));
  return pending === undefined ? undefined : BigInt(textOf(listOf(pending)[3] ?? 0));
}

/** Finds `IDS count id...` among the options that start at `first`. */
function idsOf(args: CommandArgs, first: number): Bytes[] {
  const at = args.findIndex((word, index) => index >= first && /^ids$/i.test(word));
  return args.slice(at + 2, at + 2 + Number(args[at + 1])).map(fullId);
}

function policyOf(options: readonly Bytes[]): string {
  return options.find((word) => /^(delref|acked)$/i.test(word))?.toUpperCase() ?? 'KEEPREF';
}

function fullId(id: Bytes): Bytes {
  return id.includes('-') ? id : `${id}-0`;
}

function isAfter(id: Bytes, other: Bytes): boolean {
  const sortable = (one: Bytes): string =>
    one
      .split('-')
      .map((part) => part.padStart(20, '0'))
      .join();
  return sortable(id) > sortable(other);
}
