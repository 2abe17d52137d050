// No namespace of a client clears the keys of another, unless that one was made from it.
import { afterAll, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { TestCluster } from '../src/index.js';

const cluster = new TestCluster();
afterAll(() => cluster.close());

it('rejects exactly the namespaces that overlap another by accident', () => {
  const name = fc.constantFrom('a', 'b', 'ab', 'a:', 'a:b', 'b:a', 'a:b:a');
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(), name), { maxLength: 6 }), (steps) => {
      const cashe = cluster.connect();
      const made = [];
      for (const [choice, name] of steps) {
        const parent = made[choice % (made.length + 1)];
        const one = { prefix: `${parent?.prefix ?? ''}${name}:`, parents: parent?.lineage ?? [] };
        const swallows = (outer, inner) =>
          inner.prefix !== outer.prefix &&
          inner.prefix.startsWith(outer.prefix) &&
          !inner.parents.includes(outer.prefix);
        const make = () => (parent?.namespace ?? cashe).namespace(name);
        if (made.some((other) => swallows(one, other) || swallows(other, one))) {
          expect(make).toThrow('would clear them too');
        } else made.push({ ...one, lineage: [...one.parents, one.prefix], namespace: make() });
      }
      for (const { namespace, prefix } of made) expect(namespace.prefix).toBe(prefix);
    }),
  );
});

it('a namespace clears one that was made from it, but not the other way round', async () => {
  const users = cluster.connect({ timeoutMs: 60_000 }).namespace('users');
  const sessions = users.namespace('sessions', { near: true });
  await Promise.all([users.set('1', 'Ada'), sessions.set('1', 'open')]);
  expect(await sessions.clear()).toBe(1);
  await sessions.set('1', 'again');
  expect(await users.get('sessions:1')).toBe('again');
  expect(await users.clear()).toBe(2);
  expect(await sessions.get('1')).toBe(undefined);
});
