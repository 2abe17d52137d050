// The options of node-redis, ioredis and Upstash work, or the client names what to use instead.
import { jsonCodec } from '@cashe/client';
import { afterAll, afterEach, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';

const cluster = new TestCluster();
const cashe = cluster.connect({ timeoutMs: 60_000 });
afterEach(() => cashe.clear({ all: true }));
afterEach(() => jest.restoreAllMocks());
afterAll(() => cluster.close());

it("honours node-redis's conditions in every way to set a key", async () => {
  await cashe.set('n:k', '1');
  const absent = { condition: 'NX' };
  await cashe.set('n:k', '2', absent);
  await cashe.setMany({ 'n:k': '3' }, absent);
  await cashe.setMany([{ key: 'n:k', value: '4', ...absent }]);
  await cashe.namespace('n').set('k', 5, absent);
  await cashe.set('new', 'v', { condition: 'XX' });
  expect(await cashe.getMany(['n:k', 'new'], absent)).toEqual(['1', undefined]);
  expect((await cashe.set('n:k', '6', { condition: 'used' })).applied).toBe(true);
});

it('honours GET, KEEPTTL and abortSignal', async () => {
  await cashe.set('k', 'old', { ttlMs: 600_000 });
  for (const options of [
    { GET: true, expiration: 'KEEPTTL' },
    { get: true, expiration: { type: 'KEEPTTL' } },
  ]) {
    expect((await cashe.set('k', 'old', options)).previous.value).toBe('old');
    expect(await cashe.ttl('k')).toBeGreaterThan(0);
  }
  const aborted = cashe.commands.with({ abortSignal: AbortSignal.abort() });
  await expect(aborted.get('k')).rejects.toMatchObject({ code: 'ABORTED' });
});

it.each([
  ...['EX', 'PX', 'EXAT', 'PXAT', 'ex', 'px', 'exat', 'pxat'].map((name) => [name, 10, 'ttlMs']),
  ['expiration', { type: 'EX', value: 10 }, 'ttlMs'],
  ['KEEPTTL', true, 'keepTtl'],
  ['NX', true, 'ifAbsent'],
  ['xx', true, 'ifPresent'],
  ['condition', 'IFEQ', 'ifRevision'],
])('rejects %s: %j on set, and names %s', async (name, value, meant) => {
  await expect(cashe.set('k', 'v', { [name]: value })).rejects.toThrow(meant);
  expect(await cashe.has('k')).toBe(false);
});

it('rejects conditions and filters that a method would ignore', async () => {
  await expect(cashe.touch('k', { ttlMs: 5, gt: true })).rejects.toThrow('commands.pexpire');
  await expect(cashe.clear({ all: true, TYPE: 'hash' })).rejects.toThrow('scanIterator');
  await expect(cashe.delete('k', { condition: 'XX' })).rejects.toThrow('has no option');
  const then = [{ set: 'k', value: 'v', condition: 'NX' }];
  await expect(cashe.transaction({ then })).rejects.toThrow('has no option');
  expect(await cashe.count({ type: 'invoice' })).toBe(0);
});

it("names a command's option that node-redis gives as a value", async () => {
  const { commands } = cashe;
  await expect(commands.set('k', 'v', { condition: 'NX' })).rejects.toThrow('did you mean nx?');
  const expiration = { type: 'PXAT', value: 1 };
  await expect(commands.set('k', 'v', { expiration })).rejects.toThrow('did you mean pxAt?');
  await expect(commands.zrange('k', 0, 1, { BY: 'SCORE' })).rejects.toThrow('mean byScore?');
});

it('warns once if the default codec turns a Date into a string', async () => {
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const at = new Date(0);
  await cashe.namespace('text').set('k', { at: at.toISOString() });
  await cashe.namespace('chosen', { codec: jsonCodec() }).set('k', { at });
  expect(warn).not.toHaveBeenCalled();
  for (const key of ['a', 'b']) await cashe.namespace('events').set(key, { at });
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining('richJsonCodec()'), { code: 'CASHE_DATE_AS_STRING' }],
  ]);
  expect(await cashe.namespace('events').get('a')).toEqual({ at: at.toISOString() });
});
