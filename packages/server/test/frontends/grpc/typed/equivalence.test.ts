// Random typed calls in one database, and their commands through Execute in another. Half of the
// runs repeat each typed call with an idempotency key, which must make no difference.
import fc from 'fast-check';
import { Place } from '../../../support/access-node.js';
import { DataClient, methods } from './support/data-client.js';
import { equivalents, KEYS, LIBRARY } from './support/equivalents.js';

const [TYPED, PLAIN] = [1, 2];
const place = new Place();
let client: DataClient;

beforeAll(async () => {
  const node = await place.node({});
  client = new DataClient(node.clientAddress);
  await client.execute(['FUNCTION', 'LOAD', LIBRARY]);
  await (await place.client(node)).subscribe('a').ready;
});
afterAll(async () => {
  client.close();
  await place.end();
});

/** The command that shows a key's content, and those that fill the key `a` before each run. */
const states = {
  Hashes: ['HGETALL', 'HSET a 0 5 NX x', 'HSETEX a EX 9000 FIELDS 1 é 7'],
  Lists: ['DUMP', 'RPUSH a 0 NX 0 é x 0 y'],
  Sets: ['SMEMBERS', 'SADD a 0 NX é'],
  SortedSets: ['DUMP', 'ZADD a 0 0 1 NX 1 é -2.5 x inf y 0.1 z'],
  Streams: [
    'XLEN',
    ...[1, 2, 3, 4, 5, 6].map((ms) => `XADD a ${ms}-1 n ${ms}`),
    'XGROUP CREATE a g 0',
    'XREADGROUP GROUP g c COUNT 3 STREAMS a >',
  ],
  PubSub: ['EXISTS'],
  Scripts: ['DUMP'],
};

const inBoth = (args: readonly string[]) =>
  Promise.all([TYPED, PLAIN].map((database) => client.execute(args, database)));

function failure(error) {
  if (error.details === undefined) throw error;
  return { code: error.code, details: error.details };
}

function joined(pages: readonly object[]): object {
  if (pages.length === 1) return pages[0];
  const names = Object.keys(pages[0]);
  return Object.fromEntries(names.map((name) => [name, pages.flatMap((page) => page[name])]));
}

it('knows the command of every typed call', () => {
  const names = Object.entries(equivalents).flatMap(([service, calls]) =>
    Object.keys(calls).map((method) => `${service}/${method}`),
  );
  expect(names.sort()).toEqual([...methods.keys()].sort());
});

it.each(Object.entries(equivalents))(
  '%s respond and write as their commands',
  async (service, calls) => {
    const [show, ...fill] = states[service];
    const steps = Object.entries(calls).map(([method, [fields]]) =>
      fc.record(fields).map(({ choice, ...request }) => [method, { ...request, ...choice }]),
    );
    const runs = fc.array(fc.oneof(...steps), { maxLength: 24, size: 'max' });
    const property = fc.asyncProperty(runs, fc.boolean(), async (run, isRetried) => {
      for (const line of ['DEL a é', 'SET text 1', ...fill]) await inBoth(line.split(' '));
      for (const [method, request] of run) {
        const [, commandOf, responseOf] = calls[method];
        const [actual, expected] = await Promise.all([
          client
            .pages(`${service}/${method}`, { ...request, database: TYPED }, isRetried)
            .then(joined, failure),
          client.execute(commandOf(request).flat(9), PLAIN).then(responseOf, failure),
        ]);
        expect({ method, ...actual }).toEqual({ method, ...expected });
      }
      for (const key of KEYS) {
        const [actual, expected] = await inBoth([show, key]);
        expect(actual).toEqual(expected);
      }
    });
    await fc.assert(property, { endOnFailure: true, numRuns: 2 * steps.length });
  },
  300_000,
);
