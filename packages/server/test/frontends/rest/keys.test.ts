// /v1/keys returns exactly what the cache holds, and every error has the same format. Sends real
// requests to a single-node cluster.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { RunningNode } from '../../../src/index.js';
import { post, RestNodes, sendRequest } from './support/rest-nodes.js';

const nodes = new RestNodes();
let node: RunningNode;

beforeAll(async () => {
  node = await nodes.one({ maxValueBytes: 1024 * 1024 });
});
afterAll(() => nodes.stopAll());

const put = (path: string, body: string | Uint8Array = 'v', headers = {}) =>
  sendRequest(node, 'PUT', `/v1/keys/${path}`, {
    body: body as NonNullable<RequestInit['body']>,
    headers,
  });
const get = (path: string, headers = {}) =>
  sendRequest(node, 'GET', `/v1/keys/${path}`, { headers });

describe('PUT and GET of a key', () => {
  it('keep bytes as they are, whatever the Content-Type says', async () => {
    const bytes = Uint8Array.from({ length: 256 }, (_, i) => i);
    for (const type of ['image/png', 'application/json', 'not a type', 'text/plain']) {
      const written = await put('bytes', bytes, { 'content-type': type });
      expect([written.status, written.json]).toEqual([200, { revision: expect.any(Number) }]);
      const read = await get('bytes');
      expect(read.status).toBe(200);
      expect(read.headers.get('content-type')).toBe('application/octet-stream');
      expect(read.bytes.equals(bytes)).toBe(true);
    }
  });

  it('accept an empty value and a body without Content-Length', async () => {
    expect((await sendRequest(node, 'PUT', '/v1/keys/empty')).status).toBe(200);
    const empty = await get('empty');
    expect([empty.status, empty.bytes.length]).toEqual([200, 0]);
    const body = new Blob(['ab', 'cd']).stream();
    const init = { body, duplex: 'half' } as RequestInit;
    expect((await sendRequest(node, 'PUT', '/v1/keys/chunked', init)).status).toBe(200);
    expect((await get('chunked')).text).toBe('abcd');
  });

  it('find every key that percent-encoding can name', async () => {
    const key = fc
      .string({ unit: 'binary', minLength: 1, maxLength: 40 })
      .filter((text) => text !== '.' && text !== '..');
    const keys = fc.uniqueArray(key, { minLength: 30, maxLength: 40 });
    await fc.assert(
      fc.asyncProperty(keys, async (texts) => {
        const paths = texts.map(encodeURIComponent);
        const written = await Promise.all(paths.map((path, i) => put(path, texts[i] ?? '')));
        expect(new Set(written.map(({ status }) => status))).toEqual(new Set([200]));
        const read = await Promise.all(paths.map((path) => get(path)));
        expect(read.map(({ text }) => text)).toEqual(texts);
      }),
      { numRuns: 5 },
    );
  });

  it('distinguish slashes and percent signs in a key from those in the path', async () => {
    await put('a%2Fb%2Fc', 'slashes');
    await put('100%25', 'percent');
    await put('%2541', 'encoded twice');
    expect((await get('a%2Fb%2Fc')).text).toBe('slashes');
    expect((await get('100%25')).text).toBe('percent');
    expect((await get('%2541')).text).toBe('encoded twice');
    expect((await get('A')).status).toBe(404);
    expect((await get('a/b/c')).json).toMatchObject({ code: 'UNKNOWN_ROUTE' });
  });

  it('return the revision, version and TTL in headers', async () => {
    const first = await put('told', 'one');
    expect(first.headers.get('cashe-outcome')).toBe('committed');
    const second = await put('told?ttl=60000', 'two');
    const { revision } = second.json as { revision: number };
    const read = await get('told');
    expect(read.headers.get('etag')).toBe(`"${revision}"`);
    expect(second.headers.get('etag')).toBe(`"${revision}"`);
    expect(read.headers.get('cashe-version')).toBe('2');
    const left = Number(read.headers.get('cashe-ttl-ms'));
    expect(left > 50_000 && left <= 60_000).toBe(true);
    expect(read.headers.get('cache-control')).toBe('no-cache');
    await put('told?keep_ttl', 'three');
    expect((await get('told')).headers.has('cashe-ttl-ms')).toBe(true);
    await put('told', 'four');
    expect((await get('told')).headers.has('cashe-ttl-ms')).toBe(false);
  });

  it('apply the default TTL unless no_ttl is given', async () => {
    const headers = { 'content-type': 'application/json' };
    const change = (ms: number) => {
      const body = JSON.stringify({ default_ttl_ms: ms });
      return sendRequest(node, 'PATCH', '/v1/cluster/settings', { headers, body });
    };
    expect((await change(60_000)).json).toMatchObject({ settings: { default_ttl_ms: 60_000 } });
    await put('mortal');
    await put('stays?no_ttl');
    const ops = [{ op: 'set', key: 'stays-too', value: 'eA==', no_ttl: true }];
    expect((await post(node, '/v1/batch', { ops })).status).toBe(200);
    const expires = async (key: string) => (await get(key)).headers.has('cashe-ttl-ms');
    const found = await Promise.all(['mortal', 'stays', 'stays-too'].map(expires));
    expect(found).toEqual([true, false, false]);
    expect((await change(0)).status).toBe(200);
  });

  it('return the age of a stale read', async () => {
    await put('stale', 'v');
    const read = await get('stale?consistency=stale');
    expect([read.status, read.text]).toEqual([200, 'v']);
    expect(read.headers.get('cashe-age-ms')).toMatch(/^\d+$/);
    expect((await get('stale')).headers.has('cashe-age-ms')).toBe(false);
  });

  it('give HEAD the headers of GET without the body', async () => {
    await put('head', 'value');
    const head = await sendRequest(node, 'HEAD', '/v1/keys/head');
    expect([head.status, head.bytes.length]).toEqual([200, 0]);
    expect(head.headers.get('content-length')).toBe('5');
    expect(head.headers.get('etag')).toBe((await get('head')).headers.get('etag'));
    const miss = await sendRequest(node, 'HEAD', '/v1/keys/no-such-key');
    expect([miss.status, miss.bytes.length]).toEqual([404, 0]);
  });
});

describe('DELETE of a key', () => {
  it('reports whether the key existed, and succeeds either way', async () => {
    await put('gone');
    const first = await sendRequest(node, 'DELETE', '/v1/keys/gone');
    expect([first.status, first.json]).toEqual([200, { found: true, revision: expect.anything() }]);
    expect(first.headers.get('cashe-outcome')).toBe('committed');
    const second = await sendRequest(node, 'DELETE', '/v1/keys/gone');
    expect([second.status, second.json]).toEqual([200, { found: false, revision: 0 }]);
    const miss = await get('gone');
    expect(miss.status).toBe(404);
    expect(miss.json).toEqual({
      code: 'NOT_FOUND',
      message: 'the key does not exist',
      details: { key: 'gone' },
    });
    expect(miss.headers.get('cashe-outcome')).toBe('not_committed');
  });
});

describe('POST of a touch', () => {
  const touch = (path: string) => sendRequest(node, 'POST', `/v1/keys/${path}`);

  it('sets or removes the TTL and keeps the value', async () => {
    const etag = (await put('touched', 'v')).headers.get('etag');
    const first = await touch('touched/touch?ttl=60000');
    expect([first.status, first.json]).toEqual([200, { found: true, revision: expect.anything() }]);
    expect(first.headers.get('cashe-outcome')).toBe('committed');
    const read = await get('touched');
    expect([read.text, read.headers.get('etag')]).toEqual(['v', etag]);
    expect(Number(read.headers.get('cashe-ttl-ms'))).toBeGreaterThan(0);
    expect((await touch('touched/touch?no_ttl')).status).toBe(200);
    expect((await get('touched')).headers.has('cashe-ttl-ms')).toBe(false);
  });

  it('does not create a key, and requires ttl or no_ttl', async () => {
    const absent = await touch('untouched/touch?ttl=5');
    expect([absent.status, absent.json]).toEqual([200, { found: false, revision: 0 }]);
    expect((await get('untouched')).status).toBe(404);
    const mute = await touch('untouched/touch');
    expect([mute.status, mute.json]).toMatchObject([
      400,
      { code: 'INVALID_ARGUMENT', message: 'touch needs ttl or no_ttl' },
    ]);
  });
});

describe('conditions', () => {
  it('on reads are checked against the entity tag', async () => {
    const etag = (await put('tagged')).headers.get('etag') ?? '';
    for (const tags of [etag, `W/${etag}`, `"0", ${etag}`, '*']) {
      const same = await get('tagged', { 'if-none-match': tags });
      expect([same.status, same.bytes.length]).toEqual([304, 0]);
      expect(same.headers.get('etag')).toBe(etag);
    }
    expect((await get('tagged', { 'if-none-match': '"0"' })).status).toBe(200);
    expect((await get('tagged', { 'if-match': etag })).status).toBe(200);
    const other = await get('tagged', { 'if-match': `W/${etag}` });
    expect([other.status, other.json]).toMatchObject([412, { code: 'PRECONDITION_FAILED' }]);
  });

  it('on writes must hold, or nothing is written', async () => {
    const absent = { 'if-none-match': '*' };
    const present = { 'if-match': '*' };
    expect((await put('guarded', 'v', present)).status).toBe(412);
    const first = (await put('guarded', 'one', absent)).headers.get('etag') ?? '';
    const taken = await put('guarded', 'two', absent);
    expect([taken.status, taken.json]).toMatchObject([412, { code: 'PRECONDITION_FAILED' }]);
    expect(taken.headers.get('etag')).toBe(first);
    expect(taken.headers.get('cashe-outcome')).toBe('not_committed');
    const second = (await put('guarded', 'two', { 'if-match': first })).headers.get('etag') ?? '';
    expect((await put('guarded', 'three', { 'if-match': first })).status).toBe(412);
    expect((await get('guarded')).text).toBe('two');
    const remove = (headers: Record<string, string>) =>
      sendRequest(node, 'DELETE', '/v1/keys/guarded', { headers });
    expect((await remove({ 'if-match': first })).status).toBe(412);
    expect((await remove({ 'if-match': second })).status).toBe(200);
    expect((await remove({ 'if-match': '*' })).status).toBe(412);
  });

  // Columns: headers, the status if the key exists, and the status if it does not. TAG stands for
  // the current ETag.
  const cases = [
    [{ 'if-match': '"0", TAG' }, 200, 412],
    [{ 'if-match': '"a,b",, W/"x" ,TAG' }, 200, 412],
    [{ 'if-match': '"0", "other"' }, 412, 412],
    [{ 'if-match': 'W/TAG' }, 412, 412],
    [{ 'if-match': '"9999999999999999"' }, 412, 412],
    [{ 'if-none-match': '*' }, 412, 200],
    [{ 'if-none-match': '"0"' }, 200, 200],
    [{ 'if-none-match': '"0", W/TAG' }, 412, 200],
    [{ 'if-match': 'TAG', 'if-none-match': '*' }, 412, 412],
    [{ 'if-match': '*', 'if-none-match': '"0"' }, 200, 412],
    [{ 'if-match': 'TAG', 'if-unmodified-since': 'Wed, 21 Oct 2015 07:28:00 GMT' }, 200, 412],
    [{ 'if-match': '42' }, 400, 400],
    [{ 'if-none-match': '42' }, 400, 400],
  ];

  it.each(cases)('of PUT and DELETE follow RFC 9110: %j', async (template, present, absent) => {
    for (const method of ['PUT', 'DELETE']) {
      for (const exists of [true, false]) {
        const etag = (await put('rfc', 'old')).headers.get('etag');
        if (!exists) await sendRequest(node, 'DELETE', '/v1/keys/rfc');
        const headers = Object.entries(template).map(([name, text]) => [
          name,
          text.replace('TAG', etag),
        ]);
        const { status } = await sendRequest(node, method, '/v1/keys/rfc', {
          headers,
          body: 'new',
        });
        const read = await get('rfc');
        const [before, after] = [exists ? 'old' : 404, method === 'PUT' ? 'new' : 404];
        const expected = exists ? present : absent;
        expect([method, exists, status, read.status === 200 ? read.text : read.status]).toEqual([
          method,
          exists,
          expected,
          expected === 200 ? after : before,
        ]);
      }
    }
  });

  it('with a list of tags let exactly one of several concurrent writers through', async () => {
    const headers = { 'if-match': `"0", ${(await put('raced')).headers.get('etag')}` };
    const writes = await Promise.all(Array.from({ length: 8 }, () => put('raced', 'new', headers)));
    expect(writes.map(({ status }) => status).sort()).toEqual([200, ...Array(7).fill(412)]);
  });

  it.each([
    ['PUT', '/v1/keys/kept', { 'content-range': 'bytes 0-1/10' }],
    ['DELETE', '/v1/keys?prefix=kept', { 'if-match': '"1"' }],
    ['POST', '/v1/keys/kept/touch?ttl=1', { 'if-none-match': '*' }],
  ])('that %s %s cannot evaluate are rejected, not ignored', async (method, path, headers) => {
    await put('kept', 'old');
    const rejected = await sendRequest(node, method, path, { headers });
    expect([rejected.status, rejected.json]).toMatchObject([501, { code: 'UNIMPLEMENTED' }]);
    expect(rejected.headers.get('cashe-outcome')).toBe('not_committed');
    expect((await get('kept')).text).toBe('old');
  });
});

describe('an invalid key request', () => {
  const long = 'k'.repeat(16_385);
  it.each([
    ['PUT', 'k?ttl=0', 400, 'INVALID_ARGUMENT', 'query/ttl must be >= 1'],
    ['PUT', 'k?ttl=1e3', 400, 'INVALID_ARGUMENT', 'query/ttl must be integer'],
    ['PUT', 'k?ttl=9007199254740992', 400, 'INVALID_ARGUMENT', 'query/ttl must be <='],
    ['PUT', 'k?ttl=5&ttl=6', 400, 'INVALID_ARGUMENT', 'query/ttl must be integer'],
    ['PUT', 'k?ttl=5&keep_ttl', 400, 'INVALID_ARGUMENT', 'ttl and keep_ttl'],
    ['PUT', 'k?no_ttl&keep_ttl', 400, 'INVALID_ARGUMENT', 'keep_ttl and no_ttl'],
    ['PUT', 'k?tll=5', 400, 'INVALID_ARGUMENT', 'unknown field "tll"'],
    ['GET', 'k?consistency=often', 400, 'INVALID_ARGUMENT', 'query/consistency'],
    ['GET', 'k?timeout=-1', 400, 'INVALID_ARGUMENT', 'query/timeout'],
    ['GET', '', 400, 'INVALID_ARGUMENT', 'the key is empty'],
    ['GET', '%FF', 400, 'INVALID_ARGUMENT', 'not percent-encoded UTF-8'],
    ['GET', '%ED%A0%80', 400, 'INVALID_ARGUMENT', 'not percent-encoded UTF-8'],
    ['GET', '%2', 400, 'INVALID_ARGUMENT', 'not percent-encoded UTF-8'],
    ['GET', long, 413, 'TOO_LARGE', '16385 bytes'],
    ['PUT', long, 413, 'TOO_LARGE', '16385 bytes'],
  ])('%s %p: %d %s', async (method, path, status, code, message) => {
    const body = method === 'PUT' ? { body: 'v' } : {};
    const response = await sendRequest(node, method, `/v1/keys/${path}`, body);
    expect(response.status).toBe(status);
    expect(response.json).toEqual({
      code,
      message: expect.stringContaining(message),
      details: expect.any(Object),
    });
    expect(response.headers.get('cashe-outcome')).toBe('not_committed');
  });

  it('an unsupported method gets the list of allowed ones', async () => {
    const response = await sendRequest(node, 'POST', '/v1/keys/k', { body: 'v' });
    expect([response.status, response.json]).toMatchObject([405, { code: 'METHOD_NOT_ALLOWED' }]);
    expect(response.headers.get('allow')?.split(', ').sort()).toEqual([
      'DELETE',
      'GET',
      'HEAD',
      'PUT',
    ]);
  });

  it('a Content-Encoding is rejected because it cannot be stored', async () => {
    const response = await put('zip', 'x', { 'content-encoding': 'gzip' });
    expect([response.status, response.json]).toMatchObject([
      415,
      { code: 'UNSUPPORTED_MEDIA_TYPE' },
    ]);
  });

  it.each(['0', 'soon', '1.5'])('the deadline %s is invalid', async (text) => {
    const response = await get('k', { 'cashe-timeout-ms': text });
    expect(response.json).toMatchObject({ code: 'INVALID_ARGUMENT' });
  });
});

describe('values', () => {
  it('are accepted up to the limit, with or without Content-Length', async () => {
    const full = Buffer.alloc(1024 * 1024, 7);
    expect((await put('full', full)).status).toBe(200);
    expect((await get('full')).bytes.equals(full)).toBe(true);
    const over = Buffer.alloc(1024 * 1024 + 1, 8);
    const specified = await put('full', over);
    expect([specified.status, specified.json]).toMatchObject([
      413,
      { code: 'TOO_LARGE', message: expect.stringContaining('cache.max_value_bytes') },
    ]);
    const init = { body: new Blob([over]).stream(), duplex: 'half' } as RequestInit;
    const chunked = await sendRequest(node, 'PUT', '/v1/keys/full', init);
    expect([chunked.status, chunked.json]).toMatchObject([413, { code: 'TOO_LARGE' }]);
    expect((await get('full')).bytes.equals(full)).toBe(true);
  });
});

describe('a port that is in use', () => {
  it('fails the start, names the address, and leaks nothing', async () => {
    const rest = node.restAddress ?? '';
    await expect(nodes.start({ id: 'other', rest })).rejects.toThrow(`${rest} is in use`);
    // The failed node's directory and other ports are free again.
    const other = await nodes.one({ id: 'other' });
    expect((await sendRequest(other, 'GET', '/v1/cluster')).status).toBe(200);
  });
});
