// Whatever arguments a program passes, a failure is a CasheError. The test calls every method of
// the client and of a namespace with arbitrary JavaScript values.
import { CasheError } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

const odd: readonly unknown[] = [
  undefined,
  null,
  5,
  Number.NaN,
  'text',
  '',
  Symbol('s'),
  10n,
  () => 1,
  {},
  [],
  [null],
  [5],
  [['a']],
  { a: null },
  { key: 5 },
  Object.create(null),
  { then: [null] },
  { then: 5 },
  { then: [{ get: 5 }] },
  { if: [null] },
  { tags: [5] },
  { ttlMs: {} },
  { ifRevision: 'x' },
  { min: {} },
  { after: 'x' },
  { signal: 5 },
];
/** Skipped, because these methods block, run a callback or close the client. */
const left = [
  'admin',
  'commands',
  'grpc',
  'constructor',
  'close',
  'elect',
  'lock',
  'withLock',
  'register',
  'followElected',
  'onStatus',
];

let cluster: TestCluster;

beforeAll(() => {
  cluster = new TestCluster();
});
afterAll(() => cluster.close());

async function call(target: object, method: string, args: readonly unknown[]): Promise<unknown> {
  const made: unknown = Reflect.apply(Reflect.get(target, method), target, args);
  const isLoop = typeof made === 'object' && made !== null && 'return' in made;
  if (!isLoop) return made;
  const loop = made as AsyncGenerator<unknown>;
  const first = loop.next();
  // A valid watch or subscription would never finish, so end it. An invalid one has already failed.
  if (method === 'watch' || method === 'subscribe') await loop.return(undefined);
  return first;
}

it.each(['a client', 'a namespace'])(
  '%s rejects invalid arguments with a CasheError',
  async (who) => {
    const cashe = cluster.connect({ timeoutMs: 60_000 });
    const target = who === 'a client' ? cashe : cashe.namespace('n');
    const methods = Object.getOwnPropertyNames(Object.getPrototypeOf(target)).filter((name) => {
      return !left.includes(name);
    });
    const strange = new Set<string>();
    for (const method of methods) {
      const calls = odd.flatMap((one) => [
        [one],
        ...odd.flatMap((other) => [
          [one, other],
          ['k', one, other],
        ]),
      ]);
      const failures = calls.map(async (args) => {
        const error: unknown = await call(target, method, args).then(
          () => undefined,
          (reason: unknown) => reason,
        );
        if (error !== undefined && !(error instanceof CasheError))
          strange.add(`${method}: ${error}`);
      });
      await Promise.all(failures);
    }
    expect([...strange]).toEqual([]);
  },
);
