// A value is either read back as it was written, or rejected when it is written.
import { jsonCodec, richJsonCodec } from '@cashe/client';
import { afterAll, describe, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { TestCluster } from '../src/index.js';

const cluster = new TestCluster();
const cashe = cluster.connect({ timeoutMs: 60_000 });
afterAll(() => cluster.close());

const rejection = (message) => ({
  code: 'INVALID_VALUE',
  outcome: 'notCommitted',
  message: expect.stringMatching(message),
});

const neverStored = [
  ['a Promise', { user: Promise.resolve(1) }, /a Promise in property user: await it first/],
  ['an Error', Object.assign(new Error('lost'), { code: 1 }), /type Error/],
  ['a RegExp', [/a/], /type RegExp at index 0/],
  ['a WeakMap', new WeakMap(), /type WeakMap/],
  ['an ArrayBuffer', new ArrayBuffer(2), /type ArrayBuffer/],
  ['a Float64Array', new Float64Array(2), /type Float64Array/],
  ['an iterator', [1].values(), /type Array Iterator/],
  ['a function in an array', [() => 1], /a function at index 0/],
];

describe('the default JSON codec', () => {
  const values = cashe.namespace('json');

  it.each([
    ...neverStored,
    ['a Map', new Map([['a', 1]]), /a Map: use richJsonCodec/],
    ['a nested Set', { list: [new Set([1])] }, /a Set at index 0/],
    ['NaN', { price: Number.NaN }, /NaN in property price/],
    ['Infinity', Number.POSITIVE_INFINITY, /Infinity/],
    ['a BigInt', { id: 1n }, /a BigInt in property id/],
    ['a Uint8Array', new Uint8Array(2), /a Uint8Array/],
    ['an invalid Date', { at: new Date(Number.NaN) }, /an invalid Date/],
    ['undefined in an array', [1, undefined], /undefined at index 1/],
  ])('rejects %s', async (name, value, message) => {
    await expect(values.set(name, value)).rejects.toMatchObject(rejection(message));
    await expect(values.setMany([[name, value]])).rejects.toMatchObject(rejection(message));
    const reported = [];
    const reporting = cashe.namespace('json', { onNotCached: (error) => reported.push(error) });
    expect(await reporting.getOrSet(name, () => value)).toBe(value);
    expect(reported).toMatchObject([rejection(message)]);
    expect(await values.has(name)).toBe(false);
  });

  it('gives all callers the loaded NaN rather than a stale value, and warns once', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const options = { ttlMs: 1_000, staleIfErrorMs: 3_600_000, lock: 'cluster' };
    await values.set('mean', { mean: 1 }, { ttlMs: 600_000 });
    const load = jest.fn(() => ({ mean: Number.NaN }));
    for (const loads of [1, 2]) {
      const got = await Promise.all([1, 2, 3].map(() => values.getOrSet('mean', load, options)));
      expect(got).toEqual(Array(3).fill({ mean: Number.NaN }));
      expect(load).toHaveBeenCalledTimes(loads);
    }
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/NaN/), { code: 'CASHE_NOT_CACHED' }]]);
    warn.mockRestore();
  });

  it('converts as JSON.stringify does if the application names it', async () => {
    class Row {
      id = 1;
      get [Symbol.toStringTag]() {
        return 'Row';
      }
    }
    class Ids extends Set {
      toJSON() {
        return [...this];
      }
    }
    const value = {
      at: new Date(0),
      url: new URL('https://example.com/'),
      row: new Row(),
      ids: new Ids([1]),
      bytes: Buffer.from('a'),
      absent: undefined,
      method() {},
      empty: {},
      nothing: null,
    };
    await cashe.namespace('json', { codec: jsonCodec() }).set('usual', value);
    expect(await cashe.get('json:usual')).toBe(JSON.stringify(value));
  });
});

describe('a schema', () => {
  const isDate = (value) => value instanceof Date;
  const validate = (value) => (isDate(value) ? { value } : { issues: [{ message: 'not a Date' }] });
  const schema = { '~standard': { version: 1, vendor: 'test', validate } };

  it('rejects a value that it could not read back', async () => {
    const dates = cashe.namespace('dates', { schema });
    const expected = rejection(/could not be read back.*not a Date.*richJsonCodec/);
    await expect(dates.set('k', new Date(5))).rejects.toMatchObject(expected);
    expect(await dates.has('k')).toBe(false);
  });

  it('accepts that value with a codec that keeps it', async () => {
    const dates = cashe.namespace('rich-dates', { schema, codec: richJsonCodec() });
    await dates.set('k', new Date(5));
    expect(await dates.get('k')).toEqual(new Date(5));
  });
});

describe('richJsonCodec', () => {
  const codec = richJsonCodec();
  const roundTrip = (value) => codec.decode(Buffer.from(codec.encode(value)));

  it('reads back generated values, including objects that look like its own tags', () => {
    const anything = fc.anything({
      key: fc.constantFrom('$type', 'value', 'a', '__proto__'),
      values: [
        fc.constantFrom('Date', 'Object', 'undefined', null, undefined, true),
        fc.double(),
        fc.bigInt(),
        fc.date({ noInvalidDate: true }),
        fc.uint8Array(),
        fc.uint8Array().map((bytes) => Buffer.from(bytes)),
      ],
      withMap: true,
      withSet: true,
      maxDepth: 3,
    });
    fc.assert(fc.property(anything, (value) => expect(roundTrip([value])).toStrictEqual([value])));
  });

  it('keeps its stored format', () => {
    const value = [new Date(0), Buffer.from('a'), new Map([[1n, new Set()]]), { plain: 1 }];
    expect(JSON.parse(codec.encode(value))).toEqual([
      { $type: 'Date', value: '1970-01-01T00:00:00.000Z' },
      { $type: 'Buffer', value: 'YQ==' },
      {
        $type: 'Map',
        value: [
          [
            { $type: 'BigInt', value: '1' },
            { $type: 'Set', value: [] },
          ],
        ],
      },
      { plain: 1 },
    ]);
  });

  it.each(neverStored)('rejects %s', (_name, value, message) => {
    expect(() => codec.encode(value)).toThrow(message);
  });

  it('rejects a cycle, but not an object that appears twice', () => {
    const shared = new Map();
    expect(roundTrip([shared, shared])).toEqual([shared, shared]);
    expect(() => codec.encode(shared.set('self', shared))).toThrow(/circular/);
  });
});
