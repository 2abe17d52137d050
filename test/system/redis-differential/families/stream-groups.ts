import { isArrayReply, type Reply } from '@cashe/codec';
import type { Draw } from '../harness/draw.js';
import type { Family, Generated, Generator, Normalizer } from '../harness/family.js';
import { withItems } from '../harness/normalizers.js';
import { count, disturbance } from './collection-parts.js';
import { crossesBorder } from './streams.js';

const HOUR_MS = 3_600_000;

const key: Generator = (draw) => (draw.chance(0.95) ? draw.pick('a', 'a', 'b') : draw.key());
/** Some names are prefixes of others, or end in the greatest byte. */
const group: Generator = (draw) => draw.pick('g', 'g', 'g', 'g', 'gg', '', 'g\xff');
const consumer: Generator = (draw) => draw.pick('c', 'c', 'cc', '', '\xff\xff', 'streams');

function id(draw: Draw): Generated {
  if (draw.chance(0.04)) return draw.pick('-', '+', '$', '>', 0, 2, '1-*');
  return `1-${draw.integer(0, draw.pick(6, 12, 30))}`;
}

const ids: Generator = (draw) => draw.many(1, 5, () => id(draw));
const bound: Generator = (draw) => draw.pick(id(draw), `(${id(draw)}`);
/** Entries are idle for whole hours, so a threshold between two does not depend on the clock. */
const idleMin: Generator = (draw) => draw.pick(0, 0, -5, HOUR_MS / 2, 1.5 * HOUR_MS);
const entriesRead: Generator = (draw) =>
  draw.chance(0.3) ? ['ENTRIESREAD', draw.pick(0, 3, 50, -1, -2)] : [];
const append: Generator = (draw) => [
  ['XADD', key(draw), '1-*', 'f', draw.chance(0.05) ? 'v'.repeat(900) : draw.bytes(3)],
];

function read(draw: Draw): Generated {
  const size = draw.pick(1, 1, 1, 2);
  return [
    ['XREADGROUP', 'GROUP', group(draw), consumer(draw), draw.maybe('COUNT', count(draw))],
    [draw.chance(0.1) ? 'NOACK' : [], draw.chance(0.1) ? ['BLOCK', draw.pick(0, 10, -1)] : []],
    ['STREAMS', draw.many(size, size, () => key(draw))],
    draw.many(size, size, () => draw.pick('>', '>', '>', 0, id(draw))),
  ];
}

function claimOption(draw: Draw): Generated {
  return draw.pick<Generated>(
    ...['FORCE', 'JUSTID'],
    ['IDLE', draw.pick(-1, 1, 2) * HOUR_MS],
    ['TIME', draw.startMs + draw.pick(-2, -1, 1) * HOUR_MS],
    ['RETRYCOUNT', draw.pick(0, 7, -1)],
    ['LASTID', id(draw)],
  );
}

/** The fields for Redis 8's idempotent producers and XNACK, which Cashe does not have. */
const isNewer = (name: Reply | undefined) =>
  typeof name === 'string' && /^(idmp|[pi]ids|nacked)-/.test(name);

/** Rounds Unix times and idle times to hours, and drops the statistics of Redis's radix tree. */
const comparable: Normalizer = (reply, _args, startMs) => {
  const hours = (ms: number) => Math.round((ms > startMs / 2 ? startMs - ms : ms) / HOUR_MS) + 0;
  const visit = (item: Reply, previous: Reply | undefined): Reply => {
    if (typeof item !== 'number') {
      return withItems(item, (items) =>
        items.flatMap((one, at) =>
          isNewer(one) || isNewer(items[at - 1]) ? [] : [visit(one, items[at - 1])],
        ),
      );
    }
    if (typeof previous === 'string' && previous.startsWith('radix-tree')) return 0;
    const isDuration = item >= 0 && (previous === 'idle' || previous === 'inactive');
    return isDuration || item > startMs / 2 ? hours(item) : item;
  };
  return visit(reply, undefined);
};

const roundedIdle: Normalizer = (reply, args) => {
  if (args.length === 3 || !isArrayReply(reply)) return reply;
  return reply.map((entry) =>
    withItems(entry, (items) => items.with(2, Math.round(Number(items[2]) / HOUR_MS))),
  );
};

export const streamGroups: Family = {
  name: 'consumer groups',
  generators: [
    (draw) => (draw.chance(0.2) ? disturbance(draw) : ['XLEN', key(draw)]),
    ...[append, append, append, read, read, read],
    (draw) =>
      draw.pick<Generated>(
        ['XDEL', key(draw), id(draw)],
        ['XTRIM', key(draw), 'MAXLEN', draw.integer(0, 20)],
        ['XSETID', key(draw), id(draw), draw.maybe('ENTRIESADDED', draw.pick(0, 40))],
        ['XREAD', 'STREAMS', key(draw), id(draw)],
        ['XREVRANGE', key(draw), '+', '-', 'COUNT', 2],
      ),
    (draw) => [
      ['XGROUP', 'CREATE', key(draw), group(draw), draw.pick(0, '$', id(draw))],
      [draw.maybe('MKSTREAM'), entriesRead(draw)],
    ],
    (draw) =>
      draw.pick<Generated>(
        ['XGROUP', 'SETID', key(draw), group(draw), draw.pick(0, '$', id(draw)), entriesRead(draw)],
        ['XGROUP', 'CREATECONSUMER', key(draw), group(draw), consumer(draw)],
        ['XGROUP', 'DELCONSUMER', key(draw), group(draw), consumer(draw)],
        ['XGROUP', draw.chance(0.4) ? 'destroy' : 'CREATE', key(draw), group(draw)],
      ),
    (draw) => ['XACK', key(draw), group(draw), ids(draw)],
    (draw) => ['XPENDING', key(draw), group(draw)],
    (draw) => [
      ['XPENDING', key(draw), group(draw), draw.chance(0.3) ? ['IDLE', idleMin(draw)] : []],
      [draw.pick('-', bound(draw)), draw.pick('+', bound(draw)), count(draw)],
      draw.maybe(consumer(draw)),
    ],
    (draw) => [
      ['XCLAIM', key(draw), group(draw), consumer(draw), idleMin(draw), ids(draw)],
      draw.many(0, 3, () => claimOption(draw)),
    ],
    (draw) => [
      ['XAUTOCLAIM', key(draw), group(draw), consumer(draw), idleMin(draw)],
      [draw.pick('-', bound(draw)), draw.maybe('COUNT', count(draw)), draw.maybe('JUSTID')],
    ],
    (draw) => ['XINFO', 'GROUPS', key(draw)],
    (draw) => ['XINFO', 'CONSUMERS', key(draw), group(draw)],
    (draw) => ['XINFO', 'STREAM', key(draw), draw.maybe('FULL', draw.maybe('COUNT', count(draw)))],
  ],
  normalizers: { xinfo: comparable, xpending: roundedIdle },
  excludes: (args) => crossesBorder(args, '1-12'),
  mayBlock: (args) => args.includes('BLOCK'),
};
