// A cached function returns and invalidates the same, however it was compiled, bound or wrapped.
import { compileFunction } from 'node:vm';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect();
});
afterEach(() => cluster.close());

/** The forms of `(id, page = 0, hidden = []) => read(id, page, hidden)`. */
const forms = {
  written: '(id, page = 0, hidden = []) => read(id, page, hidden)',
  bound: '((id, page = 0, hidden = []) => read(id, page, hidden)).bind(null)',
  wrapped: '(...args) => ((id, page = 0, hidden = []) => read(id, page, hidden))(...args)',
  commented: '(id /* (required) */, page = 0, hidden = []) => read(id, page, hidden)',
  'compiled by Babel': 'function (id) { return read(id, arguments[1] ?? 0, arguments[2] ?? []) }',
  'compiled by tsc': 'function (id, page, hidden) { return read(id, page ?? 0, hidden ?? []) }',
};

describe.each(Object.keys(forms))('a function that is %s', (form) => {
  const define = (read) => cashe.cached('f', new Function('read', `return ${forms[form]}`)(read));

  it('gets arguments that only look like those of map', async () => {
    const related = define((...args) => args);
    await related(7);
    expect(await related(7, 0, [7])).toEqual([7, 0, [7]]);
  });

  it('loses all results that an invalidation may mean, and none of another id', async () => {
    const calls = [[7], [7, 0], [7, 2], [7, undefined, [9]], [7, 0, []], [7, 2, [9]], [8], [8, 0]];
    const meaningOf = ([id, page = 0, hidden = []]) => [id, page, `${hidden}`];
    let version = 0;
    const f = define(() => version);
    const readAll = () => Promise.all(calls.map((args) => f(...args)));
    await readAll();
    for (const invalidated of calls) {
      version += 1;
      await f.invalidate(...invalidated);
      const versions = await readAll();
      const named = meaningOf(invalidated).slice(0, invalidated.length);
      for (const [at, args] of calls.entries()) {
        const isMeant = named.every((one, index) => one === meaningOf(args)[index]);
        if (!isMeant && args[0] === invalidated[0]) continue;
        expect([invalidated, args, versions[at] === version]).toEqual([invalidated, args, isMeant]);
      }
    }
  });

  it.each([7, 'x'.repeat(300)])('removes the users of tagOf with its result: %#', async (id) => {
    const calls = [[], [id], [id, 0], [id, 2], [id, undefined, [9]], [undefined, 2], [id, 2, [9]]];
    const f = define(() => 1);
    const users = calls.flatMap((args, at) =>
      [
        cashe.cached(`body${at}`, () => cashe.dependOn(f.tagOf(...args))),
        cashe.cached(`option${at}`, () => 1, { tags: [f.tagOf(...args)] }),
        cashe.cached(`value${at}`, () => 1, { tagsOfValue: () => [f.tagOf(...args)] }),
      ].map((user) => ({ user, args })),
    );
    const isCached = async (one, ...args) => (await one.explain(...args)).isCached;
    for (const invalidated of calls) {
      await Promise.all(users.flatMap(({ user, args }) => [user(), f(...args)]));
      await f.invalidate(...invalidated);
      for (const { user, args } of users) {
        const isStale = (await isCached(user)) && !(await isCached(f, ...args));
        expect([invalidated, args, isStale]).toEqual([invalidated, args, false]);
      }
    }
  });

  it('takes the results that depend on the tag of one page with it', async () => {
    const f = define(() => 1);
    const id = { name: 'a,(b', list: [1, 2] };
    const outer = cashe.cached('outer', () => cashe.dependOn(f.tagOf(id, 2)));
    await outer();
    await f.invalidate(id);
    expect(await outer.explain()).toMatchObject({ isCached: false });
  });
});

it.each(['(page = 1) => read()', '(page) => read()'])('has a default in %s', async (text) => {
  let version = 1;
  const f = cashe.cached(
    'f',
    new Function('read', `return ${text}`)(() => version),
  );
  const readAll = () => Promise.all([f(), f(1), f(2)]);
  await readAll();
  version = 2;
  await f.invalidate(1);
  expect(await readAll()).toEqual([2, 2, 1]);
  version = 3;
  await f.invalidate();
  expect(await readAll()).toEqual([3, 3, 3]);
});

it('keeps the users of another row, and gives each row of a list one tag', async () => {
  const [row, post] = [cashe.cached('row', (id) => id), cashe.cached('post', (_user, id) => id)];
  const list = cashe.cached('list', () => cashe.dependOn(row.tagOf(1), post.tagOf('ada', 1)));
  await list();
  await Promise.all([row.invalidate(2), post.invalidate('ada', 2)]);
  const { tags } = await list.explain();
  expect(tags.filter((tag) => tag.startsWith('row:')).sort()).toEqual(['row:(1)', 'row:<all>']);
});

it('keeps the results of other required arguments, and of other keys', async () => {
  const post = cashe.cached('post', (_user, id) => id);
  const keyed = cashe.cached('keyed', (_user, id) => id, { key: (...args) => args });
  for (const f of [post, keyed]) {
    await f('ada', 1);
    await f.invalidate('ada', 2);
    expect(await f.explain('ada', 1)).toMatchObject({ isCached: true });
  }
});

it('caches and invalidates a call with more arguments than a key has tags', async () => {
  const ids = Array.from({ length: 300 }, (_, id) => id);
  const count = cashe.cached('count', (...all) => all.length);
  await count(...ids);
  expect(await count.explain(...ids)).toMatchObject({ isCached: true });
  await count.invalidate(...ids.slice(0, 100));
  expect(await count.explain(...ids)).toMatchObject({ isCached: false });
});

it('drops the arguments of map for a bound function, and for its methods', async () => {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const row = cashe.cached('row', ((id, lang = 'en') => `${id} ${lang}`).bind(null));
  expect(await Promise.all([7, 8].map(row))).toEqual(['7 en', '8 en']);
  expect(await [8].map(row.explain)[0]).toMatchObject({
    key: expect.stringMatching(/^row:\(8\)@/),
    isCached: true,
  });
  expect(Error.prepareStackTrace).toBe(prepareStackTrace);
  expect(Error.stackTraceLimit).toBe(stackTraceLimit);
});

it.each([
  ['node_modules/lodash/lodash.js', 'arrayMap', 'en'],
  ['node_modules/lodash/lodash.js', 'apply', 0],
  ['src/mapper.js', 'map', 0],
])('drops them for a caller in %s named %s only if it is a map', async (filename, name, lang) => {
  const row = cashe.cached('row', ((_id, lang = 'en') => lang).bind(null));
  const code = `return (function ${name}() { return row(7, 0, [7]) })()`;
  expect(await compileFunction(code, ['row'], { filename })(row)).toBe(lang);
});

it.each([
  [(_user, _page) => 1, "f:('ada',2)"],
  [(_user, _page = 1) => 1, "f:('ada')"],
  [(_user, _page = 1) => 1, "f:('ada',2)"],
  [(..._args) => 1, "f:('ada',2)"],
])('still has and invalidates the tags of 0.10.0: case %#', async (run, tag) => {
  const f = cashe.cached('f', run);
  await f('ada', 2);
  expect((await f.explain('ada', 2)).tags).toContain(tag);
  await cashe.set('old result', '1', { tags: [tag] });
  await f.invalidate('ada', 2);
  expect(await cashe.get('old result')).toBeUndefined();
});
