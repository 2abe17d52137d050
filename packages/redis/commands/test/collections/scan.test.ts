import { decodeReply, unitOf } from '@cashe/codec';
import { ModelServer } from '../support/model-server.js';
import { drawer, numbered } from './support.js';

const types = [
  { scan: 'hscan', add: 'hset', remove: 'hdel', width: 2, argsOf: (name) => [name, 'v'] },
  { scan: 'sscan', add: 'sadd', remove: 'srem', width: 1, argsOf: (name) => [name] },
  { scan: 'zscan', add: 'zadd', remove: 'zrem', width: 2, argsOf: (name) => [name.length, name] },
];
/** These two names have the same hash. */
const COLLIDING = ['costarring', 'liquid'];

describe.each(types)('$scan', ({ scan, add, remove, width, argsOf }) => {
  function filled(names: string[]): ModelServer {
    const server = new ModelServer();
    server.run(add, 'k', ...names.flatMap(argsOf));
    return server;
  }

  /** Returns all names in the order of the pages. */
  function scanAll(server: ModelServer, count: number, afterPage = (_: string[]) => {}): string[] {
    const seen: string[] = [];
    let cursor = '0';
    do {
      const [next, items] = server.run(scan, 'k', cursor, 'count', count);
      const names = items.filter((_, at) => at % width === 0);
      seen.push(...names);
      afterPage(names);
      cursor = next;
    } while (cursor !== '0');
    return seen;
  }

  it('returns a small collection in one page, whatever the count', () => {
    const [cursor, items] = filled(numbered('m', 128)).run(scan, 'k', 0, 'count', 1);
    expect([cursor, items.length]).toEqual(['0', 128 * width]);
  });

  it('returns a larger collection in pages of the count', () => {
    const sizes: number[] = [];
    scanAll(filled(numbered('m', 129)), 50, (names) => sizes.push(names.length));
    expect(sizes).toEqual([50, 50, 29]);
  });

  it('returns each lasting element once while others come and go', () => {
    const draw = drawer(7);
    const lasting = numbered('lasting', 400);
    const server = filled([...lasting, ...numbered('other', 600)]);
    const others = () => Array.from({ length: 25 }, () => `other${draw(900)}`);
    const seen = scanAll(server, 30, () => {
      server.run(remove, 'k', ...others());
      server.run(add, 'k', ...others().flatMap(argsOf));
    });
    expect(seen.filter((name) => name.startsWith('lasting')).sort()).toEqual(lasting.sort());
  });

  it('empties a collection if each page is deleted', () => {
    const server = filled(numbered('m', 700));
    expect(scanAll(server, 50, (names) => server.run(remove, 'k', ...names))).toHaveLength(700);
    expect(server.keys.size).toBe(0);
  });

  it('keeps elements with the same hash in one page', () => {
    const server = filled([...numbered('m', 520), ...COLLIDING]);
    const [, items] = server.run(scan, 'k', 0x5e4daa9d >>> 1, 'count', 1);
    expect(items.filter((_, at) => at % width === 0).sort()).toEqual(COLLIDING);
  });
});

it('ends a page of large values early, also in a small hash', () => {
  const server = new ModelServer();
  for (const field of numbered('f', 20)) server.run('hset', 'k', field, 'v'.repeat(300_000));
  const { replies } = server.send([unitOf(['hscan', 'k', '0'])], { isReadOnly: true });
  const [cursor, items] = decodeReply(replies[0]);
  expect(cursor).not.toBe('0');
  expect(items).toHaveLength(2);
});
