/** The arguments and normalizers that the families of collection types share. */
import { type CommandArgs, isArrayReply, type Reply } from '@cashe/codec';
import type { Draw } from '../harness/draw.js';
import type { Generated, Generator, Normalizer } from '../harness/family.js';
import { sorted, sortedPairs, withItems } from '../harness/normalizers.js';

/** More than any generated collection has. */
export const EVERYTHING = 5000;

/** Mostly one of few keys, so that collections grow. */
export const key: Generator = (draw) => (draw.chance(0.8) ? draw.pick('a', 'b', 'c') : draw.key());
export const keys: Generator = (draw) => draw.many(1, 3, () => key(draw));

/** One of 601 names, which are long enough for a few hundred to need a tree. */
function member(draw: Draw): string {
  const number = draw.integer(0, 600);
  return number % 4 === 0 ? `m${number}`.padEnd(30, '.') : `1${String(number).padStart(18, '0')}`;
}

export function name(draw: Draw): Generated {
  if (draw.chance(0.6)) return draw.integer(-3, 11);
  return draw.pick('', 'x', 'xy', '\xff\0', 'x'.repeat(200), member(draw));
}

export const names: Generator = (draw) => draw.many(1, 4, () => name(draw));

/** Usually a few items, and sometimes hundreds. */
export function batch(draw: Draw, item: (name: Generated) => Generated): Generated {
  if (draw.chance(0.93)) return draw.many(1, 5, () => item(name(draw)));
  return draw.many(50, 400, () => item(member(draw)));
}

export const index: Generator = (draw) =>
  draw.pick<Generated>(draw.integer(-4, 4), draw.integer(-300, 300), draw.int64(), 0, -1);
export const count: Generator = (draw) => draw.pick(0, 1, 1, 2, 3, 7, 150, -1);
export const timeout: Generator = (draw) =>
  draw.chance(0.8)
    ? draw.pick(0, 1, 0.5)
    : draw.pick('-0.1', '-0.0001', '1e3', '1e17', 'inf', '-inf', 'nan', '0x10', '1 ');

/** The keys after their number, which is sometimes wrong. */
export function counted(draw: Draw, size: number = draw.integer(1, 3)): Generated {
  const specified = draw.chance(0.05) ? draw.integer(0, 5) : size;
  return [specified, draw.many(size, size, () => key(draw))];
}

/** Deletes, copies and expires collections, and creates keys of other types. */
export const disturbance: Generator = (draw) =>
  draw.pick<Generated>(
    ['DEL', key(draw)],
    ['DEL', key(draw)],
    ['SET', draw.key(), 'text'],
    ['COPY', key(draw), key(draw), 'REPLACE'],
    ['RENAME', key(draw), key(draw)],
    ['PEXPIRE', key(draw), draw.ttlMs()],
    [draw.pick('PTTL', 'TYPE', 'GET'), key(draw)],
  );

export function scan(command: string): Generator {
  return (draw) => [
    [command, key(draw), 0, 'COUNT', EVERYTHING],
    draw.maybe('match', draw.pick('*', 'm1*', '?', '[0-5]*', 'x*y')),
    draw.chance(command === 'HSCAN' ? 0.4 : 0.05) ? 'NOVALUES' : [],
    draw.chance(0.05) ? ['TYPE', 'hash'] : [],
  ];
}

/** Cursors other than 0 are specific to a server. Cashe also reads the empty one as 0. */
export function hasForeignCursor([command, , cursor]: CommandArgs): boolean {
  return /^.scan$/i.test(command!) && /^([ +-]?\d*[1-9]\d*)?$/.test(cursor ?? '0');
}

export function scanPage(sort: (items: Reply) => Reply): Normalizer {
  return (reply, args) =>
    isArrayReply(reply)
      ? [reply[0]!, (args.includes('NOVALUES') ? sorted : sort)(reply[1]!)]
      : reply;
}

export function randomPick(command: string, flag: string): Generator {
  return (draw) => {
    const counts = [0, 1, 3, -1, -5, 140, EVERYTHING, '9223372036854775807', `${-(2n ** 63n)}`];
    return [command, key(draw), draw.chance(0.8) ? [draw.pick(...counts), draw.maybe(flag)] : []];
  };
}

/** Keeps only the types and the number of the items. */
export function blanked(reply: Reply): Reply {
  if (typeof reply === 'string') return '';
  const isDouble = reply !== null && typeof reply === 'object' && 'text' in reply;
  return isDouble ? { kind: reply.kind, text: '' } : withItems(reply, (all) => all.map(blanked));
}

/** A random selection is comparable only if it is the whole collection. */
export const randomPicked: Normalizer = (reply, args) => {
  if (!(Number(args[2]) >= EVERYTHING)) return blanked(reply);
  const isFlat = args.length > 3 && isArrayReply(reply) && typeof reply[0] === 'string';
  return isFlat ? sortedPairs(reply) : sorted(reply);
};

export function isBlockingPop([command]: CommandArgs): boolean {
  return /^b/i.test(command!);
}
