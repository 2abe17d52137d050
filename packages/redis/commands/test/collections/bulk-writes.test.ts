// A bulk write reorders its items for speed, which must not change its result.
import { elementOf, inStoredOrder } from '../../src/collections/shared/names.js';
import { ModelServer } from '../support/model-server.js';

// The first two names have the same hash.
const names = [
  'liquid',
  'costarring',
  'liquid',
  ...Array.from({ length: 4500 }, (_, at) => `n${(at * at) % 1999}`),
];
const number = (at: number): string => `${(at * 31) % 17}`;

it('sorts the items of a bulk write by their elements', () => {
  const context = { charge: () => undefined };
  const sorted = inStoredOrder(context, names, 0, 1).map((name) => elementOf(context, name));
  expect(sorted).toEqual(names.map((name) => elementOf(context, name)).sort());
});

it.each([
  ['hset k', 'hgetall k', names.map((name, at) => [name, number(at)])],
  ['sadd k', 'smembers k', names.map((name) => [name])],
  ...['zadd k', 'zadd k nx', 'zadd k gt ch', 'zadd k xx'].map((write) => [
    write,
    'zrange k 0 -1 withscores',
    names.map((name, at) => [number(at), name]),
  ]),
])('%s in bulk equals the same items in small commands', (write, read, items) => {
  const resultOf = (size: number) => {
    const server = new ModelServer();
    return [items, items.toReversed()].map((all) => {
      let count = 0;
      for (let at = 0; at < all.length; at += size) {
        count += server.run(...write.split(' '), ...all.slice(at, at + size).flat());
      }
      return [count, server.run(...read.split(' '))];
    });
  };
  expect(resultOf(items.length)).toEqual(resultOf(1000));
});
