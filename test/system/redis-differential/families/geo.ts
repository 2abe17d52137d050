import type { Reply } from '@cashe/codec';
import type { Draw } from '../harness/draw.js';
import type { Family, Generated, Generator } from '../harness/family.js';
import { nearestDigits, withItems } from '../harness/normalizers.js';
import { disturbance } from './collection-parts.js';

/** Clusters of points, also near the poles, the equator and the date line. */
const CENTRES = [
  [13.4, 52.5],
  [0, 0],
  [179.9, -17],
  [-70, 83],
  [100, -70],
] as const;

const key: Generator = (draw) => (draw.chance(0.95) ? draw.pick('a', 'b') : draw.key());
const member: Generator = (draw) => `m${draw.integer(0, draw.pick(5, 60))}`;
const members: Generator = (draw) => draw.many(0, 3, () => member(draw));
const unit: Generator = (draw) => draw.pick('m', 'KM', 'km', 'mi', 'ft');
const size: Generator = (draw) => draw.integer(1, 99) * 10 ** draw.integer(-1, 3);
const destination: Generator = (draw) => draw.pick('x', 'y');

function position(draw: Draw): Generated {
  const spread = 10 ** draw.integer(-2, 1);
  const moved = draw.pick(...CENTRES).map((at) => at + (draw.integer(-1e6, 1e6) / 1e6) * spread);
  return draw.chance(0.01) ? [draw.pick(180, -180, 'inf'), moved[1]!] : moved;
}

const options: Generator = (draw) =>
  draw.many(0, 3, () =>
    draw.pick<Generated>(...['ASC', 'desc', 'WITHDIST', 'WITHHASH', 'WITHCOORD'], [
      'COUNT',
      draw.integer(0, 6),
      draw.maybe('ANY'),
    ]),
  );
const area: Generator = (draw) => [
  draw.many(1, draw.pick(1, 1, 1, 2), () =>
    draw.pick(['FROMMEMBER', member(draw)], ['FROMLONLAT', position(draw)]),
  ),
  draw.pick(['BYRADIUS', size(draw)], ['BYBOX', size(draw), size(draw)]),
  unit(draw),
];
const storing: Generator = (draw) =>
  draw.chance(0.3) ? [draw.pick('STORE', 'STOREDIST'), destination(draw)] : [];

/** The last digits of a stored distance depend on the library's sine. */
function rounded(reply: Reply): Reply {
  const isDouble = reply !== null && typeof reply === 'object' && 'text' in reply;
  const text = isDouble ? reply.text : reply;
  if (typeof text !== 'string') return withItems(reply, (items) => items.map(rounded));
  return text.includes('.') ? Number(text).toPrecision(7) : text;
}

const WITH_POINTS = [
  ...['geopos', 'geosearch', 'georadius', 'georadius_ro'],
  ...['georadiusbymember', 'georadiusbymember_ro'],
];

export const geo: Family = {
  name: 'geospatial indexes',
  generators: [
    (draw) => (draw.chance(0.2) ? disturbance(draw) : ['ZRANGE', destination(draw), 0, -1]),
    (draw) => ['GEOADD', key(draw), draw.many(1, 8, () => [position(draw), member(draw)])],
    (draw) => [
      ['GEOADD', key(draw), draw.many(0, 2, () => draw.pick('NX', 'xx', 'CH'))],
      [position(draw), member(draw)],
    ],
    (draw) => [draw.pick('GEOPOS', 'GEOHASH'), key(draw), members(draw)],
    (draw) => ['GEODIST', key(draw), member(draw), member(draw), draw.maybe(unit(draw))],
    (draw) => ['GEOSEARCH', key(draw), area(draw), options(draw)],
    (draw) => [
      ['GEOSEARCHSTORE', destination(draw), key(draw), area(draw)],
      [draw.maybe(options(draw)), draw.maybe('STOREDIST')],
    ],
    (draw) => [
      [draw.pick('GEORADIUS', 'GEORADIUS_RO'), key(draw), position(draw), size(draw), unit(draw)],
      [options(draw), storing(draw)],
    ],
    (draw) => [
      [draw.pick('GEORADIUSBYMEMBER', 'GEORADIUSBYMEMBER_RO'), key(draw), member(draw)],
      [size(draw), unit(draw), options(draw), storing(draw)],
    ],
  ],
  normalizers: {
    zrange: rounded,
    ...Object.fromEntries(WITH_POINTS.map((name) => [name, nearestDigits])),
  },
};
