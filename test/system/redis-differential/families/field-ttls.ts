import type { Draw } from '../harness/draw.js';
import type { Family, Generated, Generator, Normalizer } from '../harness/family.js';
import { commonNormalizers, withItems } from '../harness/normalizers.js';
import { batch, key } from './collection-parts.js';
import { hashes } from './collections.js';

const EXPIRE = { EX: 'HEXPIRE', PX: 'HPEXPIRE', EXAT: 'HEXPIREAT', PXAT: 'HPEXPIREAT' } as const;
const READS = ['ttl', 'pttl', 'expiretime', 'pexpiretime'];

function fields(draw: Draw, item = (name: Generated): Generated => name): Generated {
  const items = batch(draw, item) as readonly Generated[];
  return ['FIELDS', items.length, items];
}

function expiry(draw: Draw): readonly [keyof typeof EXPIRE, number] {
  const unit = draw.pick('EX', 'PX', 'EXAT', 'PXAT');
  return [unit, draw.chance(0.9) ? draw.expiry(unit) : draw.pick(0, 0, 2 ** 46)];
}

/** Usually at most one of the options. */
function options(draw: Draw, option: () => Generated): Generated {
  return draw.many(draw.integer(0, 1), draw.chance(0.05) ? 2 : 1, option);
}

function inAnyOrder(draw: Draw, ...parts: Generated[]): Generated {
  return draw.chance(0.9) ? parts : parts.reverse();
}

const expire: Generator = (draw) => {
  const [unit, time] = expiry(draw);
  const conditions = options(draw, () => draw.pick('NX', 'xx', 'GT', 'LT'));
  return [EXPIRE[unit], key(draw), time, inAnyOrder(draw, conditions, fields(draw))];
};

const setWithTtl: Generator = (draw) => {
  const conditions = draw.maybe(options(draw, () => draw.pick('FNX', 'fxx')));
  const ttls = options(draw, () => (draw.chance(0.8) ? expiry(draw) : 'KEEPTTL'));
  const values = fields(draw, (name) => [name, draw.int64()]);
  return ['HSETEX', key(draw), inAnyOrder(draw, conditions, ttls, values)];
};

const read: Generator = (draw) => [`h${draw.pick(...READS)}`, key(draw), fields(draw)];

function forEachField(normalize: Normalizer): Normalizer {
  return (reply, ...rest) =>
    withItems(reply, (items) => items.map((one) => normalize(one, ...rest)));
}

export const fieldTtls: Family = {
  ...hashes,
  name: 'field TTLs',
  generators: [
    ...hashes.generators,
    ...[expire, setWithTtl, read].flatMap((generator) => [generator, generator, generator]),
    (draw) => [draw.pick('HPERSIST', 'HGETDEL'), key(draw), fields(draw)],
    (draw) => {
      const ttls = options(draw, () => (draw.chance(0.7) ? expiry(draw) : 'persist'));
      return ['HGETEX', key(draw), inAnyOrder(draw, ttls, fields(draw))];
    },
  ],
  normalizers: {
    ...hashes.normalizers,
    ...Object.fromEntries(
      READS.map((name) => [`h${name}`, forEachField(commonNormalizers[name]!)]),
    ),
  },
};
