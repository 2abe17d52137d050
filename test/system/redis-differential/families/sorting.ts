import type { Draw } from '../harness/draw.js';
import type { Family, Generated, Generator } from '../harness/family.js';

const item: Generator = (draw) =>
  draw.chance(0.98) ? draw.integer(-3, 12) : draw.pick('1e1', '2.50', '-inf', 'x');
const source: Generator = (draw) => draw.pick('list', 'set', 'zset', 'out', 'w1', 'none');
const weight: Generator = (draw) => draw.pick(draw.integer(0, 5), draw.integer(-99, 99) / 4);

/** Leaves out the cases in which Redis's order is arbitrary: equal texts and unsorted sets. */
function sort(draw: Draw): Generated {
  const key = source(draw);
  const by = draw.pick<Generated>(
    [],
    'ALPHA',
    ['BY', draw.pick('w*', 'h*->f', 'h*->none', '*')],
    key === 'set' ? [] : ['BY', 'nosort', draw.maybe('ALPHA')],
  );
  const gets = draw.many(0, 2, () => [
    'GET',
    draw.pick('#', 'w*', 'h*->f', 'h*->', 'h*', 'w1', 'w*->f'),
  ]);
  return [
    [draw.pick('SORT', 'SORT', 'SORT_RO'), key, by, draw.maybe(draw.pick('ASC', 'desc'))],
    draw.maybe<Generated>('LIMIT', draw.integer(-1, 8), draw.integer(-1, 5)),
    gets,
    // GET can store empty strings, so that list is not sorted again.
    draw.chance(0.3) ? ['STORE', gets.length > 0 ? 'got' : draw.pick('out', 'list')] : [],
  ];
}

export const sorting: Family = {
  name: 'SORT and SWAPDB',
  generators: [
    (draw) => ['RPUSH', 'list', draw.many(1, 4, () => item(draw))],
    (draw) => draw.pick(['SADD', 'set', item(draw)], ['ZADD', 'zset', weight(draw), item(draw)]),
    (draw) => ['SET', `w${item(draw)}`, weight(draw), draw.maybe<Generated>('PX', draw.ttlMs())],
    (draw) => ['HSET', `h${item(draw)}`, 'f', weight(draw)],
    (draw) =>
      draw.chance(0.7)
        ? ['DEL', source(draw)]
        : ['SWAPDB', draw.pick(0, 0, 1, 16), draw.pick(0, 1, 15, 2 ** 31)],
    () => ['LRANGE', 'got', 0, -1],
    ...[sort, sort, sort],
  ],
  excludes: (args) => {
    // Cashe reads these as numbers, as Redis 7.4 does. Redis 8 rejects them.
    if (args.includes('') || args.includes(' 1')) return true;
    const by = args[args.indexOf('BY') + 1] ?? '*';
    return args.includes('BY') && !by.includes('*') && args[1] === 'set';
  },
};
