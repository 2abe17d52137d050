import type { CommandArgs } from '@cashe/codec';
import type { Draw } from '../harness/draw.js';
import type { Family, Generated, Generator, Normalizer } from '../harness/family.js';
import { blanked, count, disturbance, key, name } from './collection-parts.js';

const MAX = '18446744073709551615';
const ODD_IDS = [
  ...[`${MAX}-${MAX}`, MAX, `200-${MAX}`, '18446744073709551616', '0-0', '0-1', '1-', '1-2-3'],
  ...['-', '+', '$', '>', '007-+1', '5--0', '(', '1-*1'],
] as const;
/** The key whose IDs come from each server's clock. */
const TIMED = 'timed';

const ms: Generator = (draw) => draw.integer(0, 10 ** draw.integer(1, 2));

function id(draw: Draw): Generated {
  if (draw.chance(0.08)) return draw.pick(...ODD_IDS);
  return draw.pick(ms(draw), `${ms(draw)}-${draw.integer(0, 2)}`);
}

const bound: Generator = (draw) => draw.pick(id(draw), `(${id(draw)}`, '-', '+');
/** One or a few long values turn a stream into a tree. */
const value: Generator = (draw) =>
  draw.chance(0.15) ? 'v'.repeat(draw.pick(1400, 3100)) : draw.bytes(3);
const fields: Generator = (draw) => draw.many(1, 3, () => [name(draw), value(draw)]);
const trimming: Generator = (draw) =>
  draw.pick(['MAXLEN', draw.maybe('='), count(draw)], ['minid', draw.maybe('='), id(draw)]);
const options: Generator = (draw) =>
  draw.many(0, 2, () => draw.pick(trimming(draw), 'NOMKSTREAM', ['LIMIT', count(draw)], [], []));
const blankedIfTimed: Normalizer = (reply, args) => (args[1] === TIMED ? blanked(reply) : reply);

function read(draw: Draw): Generated {
  const size = draw.integer(1, 3);
  return [
    ['XREAD', draw.maybe('COUNT', count(draw)), draw.maybe('BLOCK', draw.pick(0, 10, -1))],
    draw.chance(0.05) ? draw.pick<Generated>('NOACK', ['GROUP', 'g', 'c']) : [],
    ['STREAMS', draw.many(size, size, () => key(draw))],
    draw.many(size, size, () => draw.pick(id(draw), 0, '$', '+')),
  ];
}

/**
 * Unlike Redis, Cashe lets XSETID go below a deleted ID, which restoring a backup needs. So
 * deletions stay at or below `border`, and XSETID at or above it.
 */
export function crossesBorder([command, , ...rest]: CommandArgs, border: string): boolean {
  const rank = (text = 'none') => {
    const [time, sequence = 0] = text.split('-').map(Number);
    return time! * 1000 + Math.min(sequence, 999);
  };
  if (/^xdel$/i.test(command!)) return rest.some((text) => rank(text) > rank(border));
  if (!/^xsetid$/i.test(command!)) return false;
  const deleted = rank(rest.find((_, at) => rest[at - 1] === 'MAXDELETEDID'));
  return rank(rest[0]) < rank(border) || (deleted > rank(border) && deleted <= rank(rest[0]));
}

export const streams: Family = {
  name: 'streams',
  generators: [
    disturbance,
    (draw) => ['XADD', key(draw), draw.pick(id(draw), `${ms(draw)}-*`), fields(draw)],
    (draw) => ['XADD', key(draw), `${draw.pick(0, 9, 10, 100, 200)}-*`, fields(draw)],
    (draw) => ['XADD', key(draw), options(draw), id(draw), fields(draw)],
    (draw) => ['XADD', TIMED, '*', fields(draw)],
    (draw) => ['XLEN', draw.pick(key(draw), TIMED)],
    (draw) => ['XDEL', key(draw), draw.many(1, 6, () => id(draw))],
    (draw) => ['XTRIM', key(draw), draw.chance(0.8) ? trimming(draw) : options(draw)],
    (draw) => [
      [draw.pick('XRANGE', 'XREVRANGE'), key(draw), bound(draw), bound(draw)],
      draw.maybe('COUNT', count(draw)),
    ],
    (draw) => [
      ['XSETID', key(draw), draw.pick(id(draw), `100-${draw.integer(20, 99)}`)],
      draw.maybe('ENTRIESADDED', count(draw)),
      draw.maybe('MAXDELETEDID', id(draw)),
    ],
    read,
  ],
  normalizers: { xadd: blankedIfTimed, xrange: blankedIfTimed },
  excludes: (args) =>
    (/^xadd$/i.test(args[0]!) && args[2] === '*' && args[1] !== TIMED) ||
    crossesBorder(args, '100-2'),
  mayBlock: (args) => args.includes('BLOCK'),
};

const roughTrimming: Generator = (draw) => [
  draw.pick(['MAXLEN', '~', draw.integer(0, 200)], ['MINID', '~', `1-${draw.integer(0, 250)}`]),
  draw.maybe('LIMIT', draw.pick(0, 50, 100, 150)),
];
const append: Generator = () => ['XADD', 'log', '1-*', 'f', 'v'];

/** `~` trims as in Redis while entries are small and nothing else has removed any. */
export const cappedStreams: Family = {
  name: 'streams that are trimmed approximately',
  generators: [
    ...Array.from({ length: 20 }, () => append),
    (draw) => ['XADD', 'log', roughTrimming(draw), '1-*', 'f', 'v'],
    (draw) => ['XTRIM', 'log', roughTrimming(draw)],
    (draw) => ['XREVRANGE', 'log', '+', '-', 'COUNT', count(draw)],
  ],
};
