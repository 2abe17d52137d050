import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { isPathList, Paths } from '../../src/adapters/http/paths.js';

const named = new Paths(['/', '/a.b', '/items/:id', '/docs/*', '/café/']);
const covers = named.covers.bind(named);

/** The same routes, for a path that a router has already cleaned up. */
function isNamed(path: string): boolean {
  const [, first, second, ...rest] = path.split('/');
  if (first === 'docs') return Boolean(second);
  if (first === 'items') return Boolean(second) && rest.length === 0;
  return ['/', '/a.b', '/café/', '/caf%C3%A9/'].includes(path);
}

/** What routers and proxies do to a path. */
const cleanUps: ((path: string) => string)[] = [
  (path) => path.replace(/(%[\da-f]{2})+/gi, decodeURIComponent),
  (path) => new URL(`http://shop.test${path}`).pathname,
  (path) => path.replace(/\/+/g, '/'),
  (path) => path.split(/[;#?\0]/)[0],
];

describe('the paths of the HTTP cache', () => {
  it('cover no path that a router could take for another route', () => {
    const parts = [
      ...['/', '/', '/', 'a.b', 'axb', 'items', 'Items', 'docs', '7', 'caf%C3%A9', '.', '..', ';'],
      ...['\\', '#', '%2e', '%2E%2e', '%2f', '%5C', '%252f', '%3b', '%3F', '%00', '%', '%61'],
    ];
    const paths = fc
      .tuple(
        fc.constantFrom('/', '/items/', '/docs/'),
        fc.array(fc.constantFrom(...parts), { maxLength: 5 }),
      )
      .map(([start, rest]) => start + rest.join(''));
    let covered = 0;
    const property = fc.property(paths, fc.array(fc.constantFrom(...cleanUps)), (path, steps) => {
      if (!covers(path, path) || /%[89a-f]/i.test(path.replaceAll('%C3%A9', ''))) return;
      covered++;
      expect(isNamed(steps.reduce((cleaned, step) => step(cleaned), path))).toBe(true);
    });
    fc.assert(property, { numRuns: 3_000 });
    expect(covered).toBeGreaterThan(300);
  });

  it.each([
    ['/items/7?next=/../a', '/items/7?next=/../a', true],
    ['/caf%C3%A9/', '/caf%C3%A9/', true],
    ['/docs/a/b/', '/docs/a/b/', true],
    ['/items/7/', '/items/7/', false],
    ['/docs/', '/docs/', false],
    ['/items/7', '/7', true],
    ['/items/7', '/docs/7', true],
    ['/items/7', '/account', false],
    ['/admin/items/7', '/items/7', false],
    ['http://shop.test/items/7', '/items/7', false],
  ])('cover %s, which the router has as %s: %s', (sent, routed, expected) => {
    expect(covers(sent, routed)).toBe(expected);
  });

  it.each([
    ['/items/7?a=b', [{ id: '7' }], true],
    ['/items/7', [{}, { id: 7 }], true],
    ['/items/caf%C3%A9+', [{ id: 'café+' }], true],
    ['/docs/me', [], true],
    ['/a.b', [{ id: 'a.b' }], true],
    ['/items/me', [{}], false],
    ['/items/me', [{ name: 'me' }], false],
    ['/items/me', [{ id: 'items' }], false],
    ['/items/me', [{ id: ['me'] }], false],
    ['/items/undefined', [undefined, {}], false],
  ])('name the route of %s with the parameters %j: %s', (path, parameters, expected) => {
    expect(named.namesRoute(path, path, parameters)).toBe(expected);
  });

  it('name no route that has a literal where the pattern has a parameter', () => {
    const three = <T>(one: fc.Arbitrary<T>) => fc.tuple(one, one, one);
    const names = fc.shuffledSubarray([':a', ':b', ':c'], { minLength: 3 });
    const shape = fc.tuple(names, three(fc.boolean()));
    const values = three(fc.constantFrom('me', '@me', '7', 'v7'));
    let [shared, doubtful] = [0, 0];
    const property = fc.property(values, shape, shape, (segments, ...shapes) => {
      const [pattern, route] = shapes.map(([name, isNamed]) =>
        segments.map((segment, at) => (isNamed[at] ? name[at] : segment)),
      );
      // The route has `@:a` for the segment `@me`, and `v:a` for `v7`.
      const params = Object.fromEntries(
        route.flatMap((one, at) =>
          one[0] === ':' ? [[one[1], segments[at].replace(/^[@v]/, '')]] : [],
        ),
      );
      const path = `/${segments.join('/')}`;
      const declared = route.map((one, at) =>
        one[0] === ':' ? segments[at].replace(/(me|7)$/, one) : one,
      );
      const given = [params, `/${declared.join('/')}`];
      const isShared = new Paths([`/${pattern.join('/')}`]).namesRoute(path, path, given);
      const isPrivate = pattern.some((one, at) => one[0] === ':' && route[at][0] !== ':');
      const isSpelled = pattern.every(
        (one, at) => one[0] !== ':' || params[one[1]] === segments[at],
      );
      if (isShared) shared++;
      if (isPrivate && isSpelled) doubtful++;
      expect(isShared && isPrivate).toBe(false);
    });
    fc.assert(property, { numRuns: 3_000 });
    expect(Math.min(shared, doubtful)).toBeGreaterThan(10);
  });

  it.each([
    ['/v1/items/:id', '/v1/items/1', { id: '1' }],
    ['/orgs/:org/users/:id', '/orgs/7/users/7', { org: '7', id: '7' }],
  ])('take %s for the route of %s', (pattern, path, params) => {
    expect(new Paths([pattern]).namesRoute(path, path, [params, pattern])).toBe(true);
  });

  it('name the routes of a request only if they name each, and one has responded', () => {
    const names = (path: string, ...routes: object[][]) => named.namesRoutes(path, path, routes);
    expect(names('/items/me', [{ id: 'me' }], [{ id: 'me' }])).toBe(true);
    expect(names('/items/me', [{}], [{ id: 'me' }])).toBe(false);
    expect([names('/items/me'), names('/docs/me')]).toEqual([false, true]);
  });

  it('can have parameters whose names begin alike', () => {
    expect(isPathList(['/:id/:id2', '/:id2/:id', '/:id/id'])).toBe(true);
  });

  it.each([
    '',
    '*',
    'items',
    '/a*',
    '/*/a',
    '/:id?',
    '/:id.json',
    '/{a}',
    '/a//b',
    '/..',
    '/a?b=c',
    '/:id/:id',
    '/orgs/:id/users/:id/*',
  ])('cannot have the pattern "%s"', (pattern) => {
    expect([isPathList(['/a']), isPathList(['/a', pattern])]).toEqual([true, false]);
  });
});
