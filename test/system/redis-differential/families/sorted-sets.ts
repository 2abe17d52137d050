import type { Reply } from '@cashe/codec';
import type { Draw } from '../harness/draw.js';
import type { Family, Generated, Generator } from '../harness/family.js';
import { nearestDigits, sortedPairs, withItems } from '../harness/normalizers.js';
import {
  batch,
  count,
  counted,
  disturbance,
  hasForeignCursor,
  index,
  isBlockingPop,
  key,
  keys,
  name,
  names,
  randomPick,
  randomPicked,
  scan,
  scanPage,
  timeout,
} from './collection-parts.js';

const EDGES = [
  ...['inf', '-inf', '+Infinity', '1e308', '-1e308', '5e-324', '1e17', '1e16', '0.0001', '1e-5'],
  ...['9007199254740993', '7300000000000001', '2.98023223876953125e-8', '0x1.8p1', '.5', '5.'],
] as const;

function score(draw: Draw): Generated {
  if (draw.chance(0.6)) return draw.integer(-5, 5);
  const scientific = `${draw.integer(-999, 999)}e${draw.integer(-25, 25)}`;
  return draw.pick<Generated>(draw.pick(...EDGES), draw.integer(-50, 50) / 10, scientific);
}

const anyScore: Generator = (draw) =>
  draw.chance(0.05) ? draw.pick('nan', '1e999', '1e-999', '1e', '0x') : score(draw);
const scoreBound: Generator = (draw) =>
  `${draw.pick('', '', '(')}${draw.pick(anyScore(draw), anyScore(draw), '-inf', '+inf')}`;
const scoreBounds: Generator = (draw) => [scoreBound(draw), scoreBound(draw)];
const limit: Generator = (draw) => draw.maybe('LIMIT', count(draw), count(draw));
const withScores: Generator = (draw) => draw.maybe('WITHSCORES');
const range: Generator = (draw) => [
  draw.chance(0.5) ? [index(draw), index(draw)] : [scoreBounds(draw), 'BYSCORE', limit(draw)],
  draw.maybe('REV'),
  draw.chance(0.1) ? draw.pick(limit(draw), 'REV', 'BYSCORE') : [],
];
const multiPop: Generator = (draw) => [
  [counted(draw), draw.pick('MIN', 'max')],
  draw.maybe('COUNT', count(draw)),
];

function inputs(draw: Draw): Generated {
  const size = draw.integer(1, 3);
  const weights = draw.many(size, size, () => anyScore(draw));
  const aggregate = draw.pick('SUM', 'min', 'MAX');
  return [counted(draw, size), draw.maybe('WEIGHTS', weights), draw.maybe('AGGREGATE', aggregate)];
}

/** Redis keeps the sign of a zero score only in large sets, and Cashe never does. */
function unsigned(reply: Reply): Reply {
  if (reply === '-0') return '0';
  const hasText = reply !== null && typeof reply === 'object' && 'text' in reply;
  if (hasText && reply.text === '-0') return { kind: reply.kind, text: '0' };
  return withItems(reply, (items) => items.map(unsigned));
}

const comparable = (reply: Reply): Reply => nearestDigits(unsigned(reply));

/** ZSCAN of Redis prints a huge score in a form that depends on the size of the set. */
function byValue(item: Reply, at: number): Reply {
  return at % 2 === 1 && Number.isFinite(Number(item)) ? String(Number(item)) : item;
}

const WITH_SCORES = [
  ...['zadd', 'zincrby', 'zscore', 'zmscore', 'zunion', 'zinter', 'zdiff'],
  ...['zrank', 'zrevrank', 'zrange', 'zrevrange', 'zrangebyscore', 'zrevrangebyscore'],
  ...['zpopmin', 'zpopmax', 'zmpop', 'bzpopmin', 'bzpopmax', 'bzmpop'],
];

export const sortedSets: Family = {
  name: 'sorted sets',
  generators: [
    (draw) => draw.pick(disturbance(draw), ['SADD', draw.key(), names(draw)]),
    (draw) => ['ZADD', key(draw), batch(draw, (member) => [score(draw), member])],
    (draw) => ['ZADD', key(draw), batch(draw, (member) => [score(draw), member])],
    (draw) => ['ZADD', key(draw), batch(draw, (member) => [score(draw), member])],
    (draw) => [
      ['ZADD', key(draw), draw.many(0, 3, () => draw.pick('NX', 'xx', 'GT', 'LT', 'CH', 'INCR'))],
      draw.many(1, 2, () => [anyScore(draw), name(draw)]),
    ],
    (draw) => ['ZINCRBY', key(draw), anyScore(draw), name(draw)],
    (draw) => [draw.pick('ZREM', 'ZMSCORE'), key(draw), names(draw)],
    (draw) => ['ZSCORE', key(draw), name(draw)],
    (draw) => [draw.pick('ZRANK', 'ZREVRANK'), key(draw), name(draw), draw.maybe('WITHSCORE')],
    (draw) => draw.pick(['ZCARD', key(draw)], ['ZCOUNT', key(draw), scoreBounds(draw)]),
    (draw) => ['ZRANGE', key(draw), range(draw), withScores(draw)],
    (draw) => [
      draw.pick<Generated>(
        ['ZREVRANGE', key(draw), index(draw), index(draw)],
        ['ZRANGEBYSCORE', key(draw), scoreBounds(draw), limit(draw)],
        ['ZREVRANGEBYSCORE', key(draw), scoreBounds(draw), limit(draw)],
      ),
      withScores(draw),
    ],
    (draw) =>
      draw.pick<Generated>(
        ['ZRANGESTORE', key(draw), key(draw), range(draw)],
        ['ZREMRANGEBYRANK', key(draw), index(draw), index(draw)],
        ['ZREMRANGEBYSCORE', key(draw), scoreBounds(draw)],
      ),
    (draw) => [draw.pick('ZPOPMIN', 'ZPOPMAX'), key(draw), draw.maybe(count(draw))],
    (draw) =>
      draw.pick<Generated>(
        [draw.pick('BZPOPMIN', 'BZPOPMAX'), keys(draw), timeout(draw)],
        ['ZMPOP', multiPop(draw)],
        ['BZMPOP', timeout(draw), multiPop(draw)],
      ),
    (draw) =>
      draw.pick<Generated>(
        [draw.pick('ZUNION', 'ZINTER'), inputs(draw), withScores(draw)],
        ['ZDIFF', draw.pick(counted(draw), inputs(draw)), withScores(draw)],
        ['ZINTERCARD', counted(draw), draw.maybe('LIMIT', count(draw))],
      ),
    (draw) =>
      draw.pick<Generated>(
        [draw.pick('ZUNIONSTORE', 'ZINTERSTORE'), key(draw), inputs(draw)],
        ['ZDIFFSTORE', key(draw), counted(draw)],
      ),
    randomPick('ZRANDMEMBER', 'WITHSCORES'),
    scan('ZSCAN'),
  ],
  normalizers: {
    ...Object.fromEntries(WITH_SCORES.map((command) => [command, comparable])),
    zrandmember: (reply, ...rest) => randomPicked(comparable(reply), ...rest),
    zscan: scanPage((items) => sortedPairs(withItems(items, (all) => all.map(byValue)))),
  },
  excludes: hasForeignCursor,
  mayBlock: isBlockingPop,
};

const lexBound: Generator = (draw) => draw.pick('-', '+', `[${name(draw)}`, `(${name(draw)}`);
const lexRange: Generator = (draw) => [key(draw), lexBound(draw), lexBound(draw)];
const LEX_SCORE = '7';

/** Ranges by member are defined only if all scores are equal. */
export const lexicalSets: Family = {
  name: 'sorted sets with equal scores',
  generators: [
    disturbance,
    (draw) => ['ZADD', key(draw), batch(draw, (member) => [LEX_SCORE, member])],
    (draw) => ['ZADD', key(draw), batch(draw, (member) => [LEX_SCORE, member])],
    (draw) => [draw.pick('ZRANGEBYLEX', 'ZREVRANGEBYLEX'), lexRange(draw), limit(draw)],
    (draw) => ['ZRANGE', lexRange(draw), 'BYLEX', draw.maybe('REV'), limit(draw), withScores(draw)],
    (draw) => ['ZRANGESTORE', key(draw), lexRange(draw), 'bylex', draw.maybe('REV'), limit(draw)],
    (draw) => [draw.pick('ZLEXCOUNT', 'ZREMRANGEBYLEX'), lexRange(draw)],
  ],
  excludes: ([command, , ...pairs]) =>
    /^zadd$/i.test(command!) && pairs.some((arg, at) => at % 2 === 0 && arg !== LEX_SCORE),
};
