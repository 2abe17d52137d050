// The frameworks themselves are in test/system/frameworks/differential/responses.js.
import { once } from 'node:events';
import { createServer, get, type RequestListener, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { expressCache, fastifyCache, fetchCache, type HttpCacheOptions } from '@cashe/client/http';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { fastify } from 'fastify';
import { TestCluster } from '../src/index.js';

const URL = 'http://shop.test/';
/** No request of these tests is released by a timeout. */
const patient = { loadTimeoutMs: 3_600_000, name: 'http', paths: ['/', '/*'], tags: ['site'] };
const nextTurn = (): Promise<unknown> => new Promise((resolve) => setImmediate(resolve));
let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
let runs = 0;
beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect();
  runs = 0;
});
afterEach(async () => {
  jest.restoreAllMocks();
  await cashe.close();
});

async function until(isMet: () => boolean): Promise<void> {
  for (let turn = 0; turn < 100_000 && !isMet(); turn++) await nextTurn();
  expect(isMet()).toBe(true);
}

/** Each `write` reaches a data source once the run of the calling code has ended. */
function lateWriter() {
  const source = cashe.addSource({ name: 'db', maxLagMs: 0, catchUp: async () => undefined });
  const writes: Promise<void>[] = [];
  const write = (): void => {
    const load = source.currentLoad();
    writes.push(until(() => !load?.isRunning).then(() => load?.writesLate()));
  };
  return { write, writes };
}

describe('fetchCache', () => {
  const numbered = (headers = {}): Response => new Response(`${runs}`, { headers });

  function open(
    handler: (request: Request) => Response | Promise<Response> = () => numbered(),
    options: Partial<HttpCacheOptions<Request>> = {},
  ) {
    const counted: typeof handler = (request) => {
      runs++;
      return handler(request);
    };
    const cache = fetchCache(cashe, counted, { ...patient, ...options });
    const send = (headers = {}, path = '') => cache(new Request(URL + path, { headers }));
    const read = async (headers = {}, path = '') => (await send(headers, path)).text();
    return { cache, send, read };
  }

  it('varies by the arguments after the request, and shares none that hides a value', async () => {
    const handler = (_request: Request, user) =>
      new Response(`${user.name ?? user.get()} ${++runs}`);
    const cache = fetchCache(cashe, handler, patient);
    const users = [
      { name: 'a' },
      { name: 'b' },
      { name: 'a' },
      { get: () => 'c' },
      { get: () => 'd' },
    ];
    const bodies: string[] = [];
    for (const user of users) bodies.push(await (await cache(new Request(URL), user)).text());
    expect(bodies).toEqual(['a 1', 'b 2', 'a 1', 'c 3', 'd 4']);
  });

  it('shares one run, and explains and invalidates its response', async () => {
    const { cache, read } = open(undefined, { tags: ['pages'] });
    expect(await Promise.all([read(), read(), read()])).toEqual(['1', '1', '1']);
    expect((await cache.explain(URL)).tags).toContain('pages');
    await cache.invalidateAll();
    expect([await read(), (await cache.stats()).loads]).toEqual(['2', 2]);
  });

  it.each([
    ...['cookie', 'authorization', 'x-access-token', 'x-forwarded-user', 'range', 'if-match'].map(
      (name) => [name, 'a'],
    ),
    ['cache-control', 'no-store'],
  ])('passes a request with %s through', async (name, value) => {
    const { read } = open();
    const headers = { [name]: value };
    expect([await read(headers), await read(), await read(headers)]).toEqual(['1', '2', '3']);
  });

  it.each(['host', 'origin', 'x-forwarded-host', 'forwarded', 'accept', 'accept-language'])(
    'keys by %s',
    async (name) => {
      const { read } = open();
      const [a, b] = [{ [name]: 'host=a' }, { [name]: 'host=b' }];
      expect([await read(a), await read(b), await read(a)]).toEqual(['1', '2', '1']);
    },
  );

  it('keeps a response no longer than it is fresh, and without its request id', async () => {
    const headers = { 'cache-control': 'max-age=900', age: '300', 'x-request-id': 'a' };
    const { cache, send } = open(() => numbered(headers), { ttlMs: null });
    await send();
    const hit = await send();
    expect(hit.headers.get('x-request-id')).toBeNull();
    expect(Number(hit.headers.get('age'))).toBeGreaterThanOrEqual(300);
    expect(Math.ceil((await cache.explain(URL)).ttlMs! / 300_000)).toBe(2);
  });

  it.each(['header', 'call'])('does not queue for a URL that a %s makes private', async (how) => {
    const { read } = open(async () => {
      await until(() => runs === 1 || runs === 4);
      if (how === 'call') cashe.doNotCache();
      return numbered(how === 'call' ? {} : { 'set-cookie': 'a=b' });
    });
    await read();
    await nextTurn();
    expect(await Promise.all([read(), read(), read()])).toEqual(['4', '4', '4']);
  });

  it('rarely looks up a private URL, and caches it once it is shared', async () => {
    let control = 'private';
    const { cache, read } = open(() => numbered({ 'cache-control': control }));
    for (let count = 0; count < 500; count++) await read({}, 'users/1').then(nextTurn);
    expect((await cache.stats()).misses).toBeLessThan(25);
    control = 'public';
    for (let count = 0; count < 70; count++) await read({}, 'users/1').then(nextTurn);
    expect(await read({}, 'users/1')).toBe(await read({}, 'users/1'));
  });

  it('runs each handler once if the wait for another request times out', async () => {
    const handler = () => until(() => runs >= 2).then(() => numbered());
    const { read } = open(handler, { loadTimeoutMs: 1 });
    expect([await Promise.all([read(), read()]), runs]).toEqual([['2', '2'], 2]);
  });

  it('reads an endless body only up to the limit, and passes on its cancellation', async () => {
    const cancel = jest.fn<() => void>();
    const pull = jest.fn((to: ReadableStreamDefaultController) => to.enqueue(new Uint8Array(100)));
    const handler = () => new Response(new ReadableStream({ pull, cancel }));
    const response = await open(handler, { maxBodyBytes: 1_000 }).send();
    await response.body!.cancel();
    expect(response.headers.get('cache-status')).toBe('Cashe; fwd=miss; detail=too-large');
    expect(pull.mock.calls.length).toBeLessThan(15);
    expect(cancel).toHaveBeenCalled();
  });

  it('does not merge the audiences of an inner cache', async () => {
    const audience = async ({ headers }: Request) => headers.get('user');
    const ignoreHeaders = ['user'];
    const inner = fetchCache(cashe, () => numbered(), {
      ...patient,
      audience,
      ignoreHeaders,
      name: 'inner',
    });
    const { read } = open(inner, { ignoreHeaders });
    const [ann, bob] = [{ user: 'ann' }, { user: 'bob' }];
    expect([await read(ann), await read(bob), await read(ann)]).toEqual(['1', '2', '1']);
  });

  it('does not wait for itself if a copy of the request enters an inner cache', async () => {
    const inner = fetchCache(cashe, () => numbered(), { ...patient, name: 'inner' });
    const { read } = open((request) => inner(new Request(request)));
    expect([await read(), await read()]).toEqual(['1', '1']);
  });

  it('exchanges no responses of mounts, whichever a deployment has', async () => {
    for (const names of ['a', 'ba', 'cab']) {
      const client = cluster.connect();
      for (const name of names) {
        const mount = fetchCache(client, () => new Response(name + ++runs), { ...patient, name });
        expect((await (await mount(new Request(URL))).text())[0]).toBe(name);
        while (!(await mount.explain(URL)).isCached) await nextTurn();
      }
      await client.close();
    }
    expect(runs).toBe(3);
  });

  it.each([
    ['nothing', {}, {}, 2],
    ['only the option ttlMs', { ttlMs: 60_000 }, {}, 2],
    ['the option tags', { tags: ['site'] }, {}, 1],
    ['a lifetime', {}, { 'cache-control': 's-maxage=600' }, 1],
    ['a tag', {}, {}, 1],
    ['a cached function', {}, {}, 1],
  ])('decides whether to store a response that has %s', async (what, options, headers, count) => {
    const inner = cashe.cached('inner', () => 'row');
    const handler = async () => {
      if (what === 'a tag') cashe.dependOn('row');
      if (what === 'a cached function') await inner();
      return numbered(headers);
    };
    const { send } = open(handler, { tags: undefined, ...options });
    const status = (await send()).headers.get('cache-status');
    await send();
    expect([runs, status.includes('no-dependency')]).toEqual([count, count === 2]);
  });

  it.each([
    [0, {}, {}, 60_000],
    [90_000, {}, {}, 60_000],
    [30_000, {}, {}, 30_000],
    [30_000, {}, { 'cache-control': 's-maxage=600' }, 30_000],
    [30_000, { ttlMs: 120_000 }, {}, 120_000],
  ])('with a default TTL of %i ms, %j and %j, has %i ms', async (ms, options, headers, ttlMs) => {
    await cashe.admin.changeSettings({ changes: { defaultTtlMs: ms } });
    const { cache, read } = open(() => numbered(headers), options);
    await read();
    while (!(await cache.explain(URL)).isCached) await nextTurn();
    expect(Math.ceil((await cache.explain(URL)).ttlMs! / 30_000)).toBe(ttlMs / 30_000);
  });

  it.each([
    ['get', ({ headers }: Request) => headers.get('X-Real-IP')],
    ['iteration', ({ headers }: Request) => Object.fromEntries(headers)['x-real-ip']],
    ['new Headers', ({ headers }: Request) => new Headers(headers).get('x-real-ip')],
    ['new Request', (request: Request) => new Request(URL, request).headers.get('x-real-ip')],
    ['clone', (request: Request) => request.clone().headers.get('x-real-ip')],
  ])('varies by a known header that the handler reads with %s', async (_, addressOf) => {
    const { read } = open((request) => new Response(`${addressOf(request) ?? 'none'} ${runs}`));
    const seen = [await read()];
    for (const address of 'aba') seen.push(await read({ 'x-real-ip': address }));
    expect(seen).toEqual(['none 1', 'a 2', 'b 3', 'a 2']);
  });

  it.each([
    ['x-request-id', []],
    ['x-request-id', ['X-Request-*']],
    ['x-job', ['x-job']],
  ])('stores nothing for a read of a new %s, if it ignores %j', async (name, ignoreHeaders) => {
    const { send } = open(({ headers }) => new Response(headers.get(name)), { ignoreHeaders });
    for (const value of 'ab') {
      const { headers } = await send({ [name]: value });
      expect(headers.get('cache-status')).toBe(`Cashe; fwd=miss; detail=${name}`);
      await nextTurn();
    }
    expect(await cashe.count({ prefix: '' })).toBe(0);
  });

  it.each(['x-vercel-ip-country', 'x-build'])(
    'varies by an ignored %s that is read',
    async (name) => {
      const { read } = open(({ headers }) => new Response(headers.get(name)), {
        ignoreHeaders: ['x-*'],
      });
      for (const value of 'aaabbbbbab') expect(await read({ [name]: value })).toBe(value);
      expect(runs).toBeLessThan(7);
    },
  );

  it.each([
    [{ 'x-vercel-id': '$', 'x-vercel-ip-city': 'Delft', 'x-vercel-forwarded-for': '$' }, 1],
    [{ 'fastly-ff': '$', 'fastly-ssl': '1', 'x-forwarded-server': '$', 'x-timer': '$' }, 1],
    [{ 'x-appengine-request-log-id': '$', 'x-appengine-country': 'NL' }, 1],
    [{ 'x-envoy-internal': 'true', 'x-envoy-original-path': '/shop' }, 1],
    [{ 'connect-time': '$', 'total-route-time': '$', 'rndr-id': '$', 'render-proxy-ttl': '4' }, 1],
    [{ 'fly-request-id': '$', 'fly-client-ip': '$', 'fly-forwarded-ssl': 'on' }, 1],
    [{ 'x-arr-log-id': '$', 'client-ip': '$', 'x-client-port': '$', 'disguised-host': 'a' }, 1],
    [{ 'x-railway-request-id': '$', 'x-railway-edge': '$', 'x-envoy-peer-metadata': '$' }, 1],
    [{ 'x-original-url': '/$' }, 2],
    [{ 'x-forwarded-client-cert': 'a' }, 2],
    [{ 'x-ms-client-principal': 'a' }, 2],
    [{ baggage: 'sentry-trace_id=$, sentry-release=1' }, 1],
    [{ baggage: 'sentry-release=1,tenant=$' }, 2],
    [{ 'x-envoy-original-path': '/$' }, 2],
    [{ 'x-appengine-user-email': '$' }, 2],
  ])('serves two requests with %j in %i runs', async (headers, expected) => {
    const { read } = open();
    for (const value of 'ab')
      await read(JSON.parse(JSON.stringify(headers).replaceAll('$', value)));
    expect(runs).toBe(expected);
  });

  it('stores nothing for a credential that is new in each request, and names it', async () => {
    const { send } = open(undefined, { audience: () => 'all' });
    let status: string | null = null;
    for (let id = 0; id < 20; id++)
      status = (await send({ cookie: 'sid=1', 'x-job': `${id}` })).headers.get('cache-status');
    expect([status, await cashe.count({ prefix: '' })]).toEqual([
      'Cashe; fwd=miss; detail=x-job',
      0,
    ]);
  });

  describe.each(['authorization', 'x-token'])('if the handler reads %s', (name) => {
    it.each([[[]], [[name]]])(
      'shares only if the audience does too, ignoring %j',
      async (ignoreHeaders) => {
        const counts: number[] = [];
        for (const ofAudience of ['from', name]) {
          runs = 0;
          const audience = ({ headers }: Request) => `as ${headers.has(ofAudience)}`;
          const options = { audience, ignoreHeaders, name: ofAudience };
          const { read } = open(({ headers }) => new Response(headers.get(name)), options);
          for (let count = 0; count < 4; count++) await read({ [name]: 'ann' });
          counts.push(runs);
        }
        expect(counts).toEqual([4, ignoreHeaders.length === 0 ? 2 : 1]);
      },
    );
  });

  it('shares nothing with a server among the arguments, which knows the addresses', async () => {
    const server = { requestIP: ({ headers }: Request) => headers };
    const cache = fetchCache(cashe, (_request, _server) => new Response(`${++runs}`), patient);
    for (let count = 0; count < 4; count++) await cache(new Request(URL), server);
    expect(runs).toBe(4);
  });

  it.each<[string, () => Promise<unknown>]>([
    ['set', () => cashe.set('a', '1')],
    ['delete', () => cashe.delete('a')],
    ['increment', () => cashe.increment('a')],
    ['touch', () => cashe.touch('a', { ttlMs: 1_000 })],
    ['setMany', () => cashe.setMany([{ key: 'a', value: '1' }])],
    ['transaction', () => cashe.transaction({ then: [{ delete: 'a' }] })],
    ['invalidateTag', () => cashe.invalidateTag('a')],
    ['a namespace', () => cashe.namespace('a').delete('b')],
    ['a lock', async () => (await cashe.lock('a')).release()],
    ['a command', () => cashe.commands.rpush('a', 'b')],
    ['a script without keys', () => cashe.commands.eval('return 1', 0)],
    ['a generated call', () => cashe.grpc.kv.delete({ key: 'a' })],
  ])('runs a handler that writes with %s for each request', async (_, write) => {
    const { send } = open(() => write().then(() => numbered()));
    expect((await send()).headers.get('cache-status')).toBe('Cashe; fwd=miss; detail=write');
    await Promise.all([send(), send()]);
    expect(runs).toBe(3);
  });

  it('takes neither a read, nor the store or the lock of a load, for a write', async () => {
    const { read } = open(async () => {
      await Promise.all([cashe.get('a'), cashe.commands.llen('b')]);
      await cashe.getOrSet('c', () => 'row', { lock: 'cluster' });
      return numbered();
    });
    expect([await read(), await read()]).toEqual(['1', '1']);
  });

  it('removes a response whose handler writes through the client afterwards', async () => {
    jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    let write: Promise<unknown> | undefined;
    const { read } = open(() => {
      write = nextTurn()
        .then(nextTurn)
        .then(() => cashe.increment('views'));
      return numbered();
    });
    for (let count = 0; count < 4; count++) await read().then(() => write);
    expect(await cashe.get('views')).toBe('4');
  });

  it('keeps the versions of an application apart, unless it has its own version', async () => {
    for (const version of [undefined, 1]) {
      for (const appVersion of 'aba') {
        const client = cluster.connect({ appVersion });
        const cache = fetchCache(client, () => new Response(`${++runs}`), { ...patient, version });
        await cache(new Request(URL));
        while (!(await cache.explain(URL)).isCached) await nextTurn();
        await client.close();
      }
    }
    expect(runs).toBe(3);
  });

  it('shares across the values of an ignored header, unless it is in Vary', async () => {
    const handler = ({ url }: Request) => numbered(url.endsWith('v') ? { vary: 'X-Build' } : {});
    const { read } = open(handler, { ignoreHeaders: ['x-build'] });
    const seen = [];
    for (const path of 'uv')
      for (const build of 'ab') seen.push(await read({ 'x-build': build }, path));
    expect(seen).toEqual(['1', '1', '2', '3']);
  });

  it('lets a request that passes through see the writes that it has awaited', async () => {
    const service = cluster.connect();
    let price = 0;
    const [priceOf, ofService] = [cashe, service].map((one) => one.cached('price', () => price));
    const { cache } = open(async () => {
      await priceOf();
      while (!(await priceOf.explain()).isCached) await nextTurn();
      price = (await priceOf()) + 1;
      await ofService.invalidate();
      return Response.json(await priceOf());
    });
    for (const init of [{ method: 'POST' }, { headers: { cookie: 'sid=1' } }, { method: 'PUT' }])
      expect(await (await cache(new Request(URL, init))).json()).toBe(price);
    await service.close();
  });

  it.each([
    ['_ga=1; _ga_X=a=b;', true],
    ['_ga={"a": 1,"b":2}', true],
    ['_ga=1; sid=2', false],
    ['_gat=1', false],
    ['_GA=1', false],
    ['_ga', false],
    ['_ga=1, sid=2', false],
    ['_ga_X sid=2', false],
  ])('with the cookies %s, shares a response: %s', async (cookie, isShared) => {
    const { read } = open(undefined, { ignoreCookies: ['_ga', '_ga_*'] });
    expect([await read({ cookie }), await read()]).toEqual(['1', isShared ? '1' : '2']);
  });

  describe.each([
    ['no audience', undefined, true],
    ['an audience', () => 'all', false],
    ['an audience that reads it', ({ headers }: Request) => `${headers.has('cookie')}`, true],
  ])('with an ignored cookie and %s', (_, audience, hasHits) => {
    it.each([
      ['get', ({ headers }: Request) => headers.get('cookie')],
      ['iteration', ({ headers }: Request) => Object.fromEntries(headers).cookie],
    ])('gives each visitor its own response if the handler uses %s', async (_how, cookieOf) => {
      const handler = (request: Request) => new Response(cookieOf(request) ?? 'none');
      const { read } = open(handler, { audience, ignoreCookies: ['_ga'] });
      expect(await read()).toBe('none');
      for (const id of 'aaaaabbbbbab')
        expect(await read({ cookie: `_ga=${id}` })).toBe(`_ga=${id}`);
      expect(runs < 13).toBe(hasHits);
    });
  });

  it('varies by an ignored cookie if Cookie is in Vary', async () => {
    const { read } = open(() => numbered({ vary: 'Cookie' }), { ignoreCookies: ['_ga'] });
    const seen = [];
    for (const id of 'aba') seen.push(await read({ cookie: `_ga=${id}` }));
    expect(seen).toEqual(['1', '2', '1']);
  });

  it('warns once if credentials make most requests pass through, without values', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const { read } = open(undefined, { ignoreCookies: ['_ga'] });
    const cookie = '_ga=secret; _fbp=secret; secret';
    for (let count = 0; count < 40; count++) await read(count % 4 === 0 ? {} : { cookie });
    for (let count = 0; count < 40; count++) await read({ cookie, authorization: 'ann' });
    expect(warn).not.toHaveBeenCalled();
    for (let count = 0; count < 80; count++) await read({ cookie, 'x-build': 'secret' });
    expect(warn.mock.calls.map(([message]) => message)).toEqual([
      expect.stringContaining(
        '40 requests through because of the cookie "_fbp", the header "x-build"; list',
      ),
    ]);
  });

  it.each([
    ['expires', '3600', 'expired'],
    ['content-security-policy-report-only', "script-src 'nonce-a'", 'nonce'],
  ])('does not store a response with %s: %s', async (name, value, detail) => {
    const { send } = open(() => numbered({ [name]: value }));
    expect((await send()).headers.get('cache-status')).toBe(`Cashe; fwd=miss; detail=${detail}`);
  });

  it('shares between sessions if an audience replaces their credentials', async () => {
    const audience = ({ headers }: Request) => headers.get('cookie')[0];
    const { read } = open(undefined, { audience, ignoreHeaders: ['cookie'] });
    const seen = [];
    for (const cookie of ['a=1', 'a=2', 'b=1']) seen.push(await read({ cookie }));
    expect(seen).toEqual(['1', '1', '2']);
  });

  it('keys an audience by the credentials that are not ignored', async () => {
    const { read } = open(undefined, { audience: () => 'all', ignoreCookies: ['_ga'] });
    const seen = [];
    for (const cookie of ['id=a', 'id=a; _ga=1', 'id=b', '_ga=2; id=a'])
      seen.push(await read({ cookie }));
    for (const token of 'aaba') seen.push(await read({ 'x-token': token }));
    expect(seen).toEqual(['1', '2', '3', '2', '4', '5', '6', '5']);
  });

  it('takes only a date for a date', async () => {
    const expires = new Date(Date.now() + 3_600_000).toUTCString();
    const { send } = open(() => numbered({ expires, 'last-modified': new Date(0).toUTCString() }));
    await send();
    const statusOf = async (since: string) => (await send({ 'if-modified-since': since })).status;
    expect([await statusOf('3600'), await statusOf(expires), runs]).toEqual([200, 304, 1]);
  });

  it('takes a date without a time of day', async () => {
    const { send } = open(() => numbered({ expires: '2999-01-01', 'last-modified': '2024-05-01' }));
    await send();
    expect([(await send({ 'if-modified-since': '2024-05-01' })).status, runs]).toEqual([304, 1]);
  });

  it("keeps another cache's status, also in a response that is returned again", async () => {
    const response = new Response(null, { status: 404, headers: { 'cache-status': 'CDN; hit' } });
    const { send } = open(() => response);
    const statusOf = async (headers = {}) => (await send(headers)).headers.get('cache-status');
    expect([await statusOf(), await statusOf({ range: 'bytes=1-' })]).toEqual([
      'CDN; hit, Cashe; fwd=miss; detail=status',
      'CDN; hit, Cashe; fwd=bypass; detail=range',
    ]);
  });

  it.each(['admin', 'an error'])('shares nothing if the audience turns into %s', async (next) => {
    const roles = { ann: 'editor', bob: 'editor' };
    const audience = async ({ headers }: Request) => {
      const role = roles[headers.get('user')];
      return role === 'an error' ? Promise.reject(new Error(role)) : role;
    };
    const handler = ({ headers }: Request) => {
      roles.ann = next;
      return new Response(roles[headers.get('user')]);
    };
    const { read } = open(handler, { audience, ignoreHeaders: ['user'] });
    const seen = await Promise.all([read({ user: 'ann' }), read({ user: 'bob' })]);
    expect([...seen, await read({ user: 'bob' })]).toEqual([next, 'editor', 'editor']);
  });

  it('does not make a response depend on what its audience reads', async () => {
    const roleOf = cashe.cached('role', () => 'editor');
    const { read } = open(undefined, { audience: () => roleOf() });
    await read();
    await read();
    await roleOf.invalidate();
    expect(await read()).toBe('1');
  });

  it.each([undefined, {}])('passes through if the audience has %s for an id', async (id) => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const { read } = open(undefined, { audience: () => `user ${id}` });
    expect([await read(), await read(), warn.mock.calls.length]).toEqual(['1', '2', 1]);
  });

  it("does not take a handler's own 304 for a sign of a private URL", async () => {
    const { read } = open(({ headers }) =>
      headers.has('if-none-match') ? new Response(null, { status: 304 }) : numbered(),
    );
    for (let count = 0; count < 8; count++) await read({ 'if-none-match': '"a"' }).then(nextTurn);
    expect([await read(), await read()]).toEqual(['9', '9']);
  });

  it('shares responses with an instance that creates its routes in another order', async () => {
    const other = cluster.connect();
    const [first, second] = [() => new Response('first'), () => new Response(`${++runs}`)];
    fetchCache(cashe, first, { ...patient, name: 'first' });
    const caches = [cashe, other].map((client) => fetchCache(client, second, patient));
    await caches[0](new Request(URL));
    while (!(await caches[0].explain(URL)).isCached) await nextTurn();
    expect(await (await caches[1](new Request(URL))).text()).toBe('1');
    await other.close();
  });

  it('warns once of a cache error, but not of a tag in a request that passes', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const { read } = open(() => {
      cashe.dependOn('tag');
      return numbered();
    });
    await cashe.close();
    expect([await read(), await read()]).toEqual(['1', '2']);
    expect(warn.mock.calls.map(([, options]) => options)).toEqual([{ code: 'CASHE_NOT_CACHED' }]);
  });

  it.each([{}, { near: false }])(
    'stops waiting in an outage with %j, and recovers',
    async (options) => {
      const inner = cashe.cached('inner', () => 'row');
      const { read } = open(async () => new Response(`${await inner()} ${runs}`), options);
      await read();
      await read();
      cluster.stop();
      const first = read();
      await nextTurn();
      await cluster.advance(10_000);
      await first;
      // The clock stands still, so a request that waits for a timeout never ends.
      expect(await read({}, 'other')).toBe('row 3');
      for (let count = 0; count < 3; count++) {
        await cluster.advance(10_000);
        expect(await read()).toBe(`row ${4 + count}`);
      }
      cluster.start();
      await cluster.advance(10_000);
      expect([await read(), await read()]).toContain('row 1');
    },
  );

  it('runs no handler during an outage that is shorter than the timeout', async () => {
    const { cache, read } = open(undefined, { timeoutMs: 30_000 });
    await read();
    while (!(await cache.explain(URL)).isCached) await nextTurn();
    cluster.stop();
    const reads = [read()];
    await nextTurn();
    await cluster.advance(2_000);
    reads.push(read());
    await nextTurn();
    cluster.start();
    await cluster.advance(10_000);
    expect(await Promise.all(reads)).toEqual(['1', '1']);
  });

  it.each([0, 1, 20])('skips no write that begins %i turns after its response', async (turns) => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const source = cashe.addSource({ name: 'db', maxLagMs: 0, catchUp: async () => undefined });
    let writes = 0;
    async function write() {
      const load = source.currentLoad();
      for (let step = 0; step < 1_000 && load?.isRunning; step++) await undefined;
      while (load?.isRunning) await nextTurn();
      for (let turn = 0; turn < turns; turn++) await nextTurn();
      await new Promise((resolve) => process.nextTick(resolve));
      load?.writesLate();
      writes++;
    }
    const { cache, read } = open(() => {
      void write();
      return numbered();
    });
    const burst = turns === 0 ? 3 : 1;
    for (let round = 1; round <= 5; round++) {
      await Promise.all(Array.from({ length: burst }, () => read()));
      await until(() => writes === round * burst);
    }
    while ((await cache.explain(URL)).isCached) await nextTurn();
    expect(warn.mock.calls).toEqual([[expect.stringMatching('starts a write'), expect.anything()]]);
  });

  it('caches again after a late write that the next run does not repeat', async () => {
    jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const { write, writes } = lateWriter();
    const { cache, read } = open(() => {
      // Both statements belong to one run.
      if (runs === 1) for (let count = 0; count < 2; count++) write();
      return numbered();
    });
    await read();
    await Promise.all(writes);
    while ((await cache.explain(URL)).isCached) await nextTurn();
    await nextTurn();
    expect([...(await Promise.all([read(), read()])), await read()]).toEqual(['2', '2', '2']);
  });

  it('keeps a key private once two of its runs have written late', async () => {
    jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const { write, writes } = lateWriter();
    const { cache, send } = open(() => {
      write();
      return numbered();
    });
    for (let count = 0; count < 2; count++) {
      await send();
      await Promise.all(writes);
      while ((await cache.explain(URL)).isCached) await nextTurn();
    }
    expect((await send()).headers.get('cache-status')).toBe('Cashe; fwd=miss; detail=late-write');
    await Promise.all(writes);
  });

  it.each([404, 204])('replaces its Cache-Status on a reused %i response', async (status) => {
    const reused = new Response(null, { status });
    const [one, other] = [open(() => reused), open(() => reused, { name: 'other' })];
    const statusOf = async (sent: Promise<Response>) => (await sent).headers.get('cache-status');
    const bypass = () => statusOf(one.send({ range: 'bytes=0-' }));
    const seen = await Promise.all([bypass(), bypass()]);
    seen.push(await statusOf(one.send()), await statusOf(other.send()));
    expect(seen).toEqual(Array(4).fill(expect.stringMatching(/^Cashe[^,]*$/)));
  });

  it('rejects invalid options and audiences', async () => {
    for (const name of ['verify', 'staleWhileRevalidateMs', 'staleIfErrorMs']) {
      expect(() => open(undefined, { [name]: 1 })).toThrow('after its request');
    }
    expect(() => expressCache({}, { socket: 1 })).toThrow('expected a Cashe client');
    expect(() => open(undefined, { maxBodyBytes: -1 })).toThrow('maxBodyBytes');
    for (const list of [['*'], '_ga', [/_ga/]]) {
      for (const name of ['ignoreCookies', 'ignoreHeaders'])
        expect(() => open(undefined, { [name]: list })).toThrow(name);
    }
    expect(() => open(undefined, { ignoreHeaders: ['Auth*'] })).toThrow('only with an audience');
    expect(() => open(undefined, { name: undefined })).toThrow("handler, { name: 'products' })");
    for (const options of [undefined, { name: 'shop' }, { paths: ['/'] }])
      expect(() => expressCache(cashe, options)).toThrow(
        "expressCache(cashe, { name: 'shop', paths",
      );
    for (const paths of [[], '/', ['a'], [/a/]])
      expect(() => open(undefined, { paths })).toThrow('an array of paths');
    expect(() => open(undefined, { rawJson: true } as object)).toThrow('no option "rawJson"');
    expect(() => open(undefined, { key: String } as object)).toThrow('no option "key"');
    await expect(open(undefined, { audience: Object }).send()).rejects.toThrow('not this object');
    expect(() => open()).toThrow('named "http"');
  });
});

describe('fastifyCache', () => {
  it('skips no serializer that a hook sets for some visitors', async () => {
    const app = fastify().addHook('onRequest', async ({ headers }, reply) => {
      if (headers.from !== 'staff') reply.serializer(({ price }) => `${price}`);
    });
    fastifyCache(app, cashe, patient);
    app.get('/', async () => ({ price: 9, cost: ++runs }));
    const seen = [];
    for (const from of ['guest', 'staff', 'guest', 'staff'])
      seen.push((await app.inject({ url: '/', headers: { from } })).body);
    expect(seen).toEqual(['9', '{"price":9,"cost":2}', '9', '{"price":9,"cost":2}']);
  });

  it('stores the headers of a preSerialization hook', async () => {
    const app = fastify();
    fastifyCache(app, cashe, patient);
    async function preSerialization(_request, reply, rows) {
      reply.header('x-count', rows.length);
      return rows;
    }
    app.get('/', { preSerialization }, async () => [++runs]);
    await app.inject('/');
    expect((await app.inject('/')).headers).toMatchObject({
      'cache-status': 'Cashe; hit',
      'x-count': '1',
    });
  });

  it.each([
    ['onSend', { a: 1 }, 1],
    ['onSend', 'text', 1],
    ['preSerialization', { a: 1 }, 2],
  ])('if an earlier %s hook writes late, %j takes %i runs', async (hook, body, expected) => {
    jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const { write, writes } = lateWriter();
    const app = fastify().addHook(hook, async () => write());
    fastifyCache(app, cashe, patient);
    app.get('/', async () => ++runs && body);
    await app.inject('/');
    await Promise.all(writes);
    await app.inject('/');
    await Promise.all(writes);
    expect([runs, writes.length]).toEqual([expected, 2]);
  });
});

describe('expressCache on node:http', () => {
  const server = createServer();
  afterEach(() => server.removeAllListeners('request').close().closeAllConnections());

  async function listen(handler: RequestListener, outer?: RequestListener, options = {}) {
    const cache = expressCache(cashe, { ...patient, ...options });
    server.on('request', (request, response) => {
      outer?.(request, response);
      cache(request, response, () => handler(request, response));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address();
    const start = (headers = {}, path = '/', localAddress = '127.0.0.1') =>
      get({ host: '127.0.0.1', port, path, headers, localAddress, agent: false });
    const send = async (...args) => (await once(start(...args), 'response'))[0];
    return { cache, start, send };
  }

  it.each([
    ['the socket', ({ socket }) => socket.remoteAddress],
    ['a header', ({ headers }) => headers['x-forwarded-for']],
    ['a copy of the headers', ({ headers }) => ({ ...headers })['x-forwarded-for']],
    ['the raw headers', ({ rawHeaders }) => rawHeaders.find((one) => /^127[.\d]+$/.test(one))],
    ['what earlier middleware has set', ({ visitor }) => visitor.address],
  ])('varies by an address that the handler takes from %s', async (_, addressOf) => {
    const { send } = await listen(
      (request, response) => response.end(`${addressOf(request)} ${++runs}`),
      (request) => Object.assign(request, { visitor: { address: request.socket.remoteAddress } }),
    );
    const seen = [];
    for (const address of ['127.0.0.1', '127.0.0.2', '127.0.0.1'])
      seen.push(await text(await send({ 'x-forwarded-for': address }, '/', address)));
    expect(seen).toEqual(['127.0.0.1 1', '127.0.0.2 2', '127.0.0.1 1']);
  });

  it('varies by a property that earlier middleware sets only for some visitors', async () => {
    const { send } = await listen(
      (request, response) => response.end(request.isBot ? 'bot' : 'person'),
      (request) => request.headers.from && Object.assign(request, { isBot: true }),
    );
    expect([await text(await send()), await text(await send({ from: 'a' }))]).toEqual([
      'person',
      'bot',
    ]);
  });

  it('does not take a header that middleware has removed for one that it has set', async () => {
    const { send } = await listen(
      (request, response) => response.end(request.headers['x-user'] ?? 'guest'),
      ({ headers }) => {
        delete headers['x-user'];
        if (headers.from) headers['x-user'] = 'ann';
      },
      { audience: () => 'everybody' },
    );
    const bodies = [
      await text(await send({ from: 'a' })),
      await text(await send({ 'x-user': 'ann' })),
    ];
    expect(bodies).toEqual(['ann', 'guest']);
  });

  it("gives no visitor another's session id, which a session's JSON lacks", async () => {
    const { send } = await listen(
      ({ session }, response) => response.end(session.id),
      (request) => {
        request.session = Object.defineProperty({}, 'id', { value: `${++runs}` });
      },
    );
    expect([await text(await send()), await text(await send())]).toEqual(['1', '2']);
  });

  it('leaves a path that it does not name to the caches around it', async () => {
    const inner = expressCache(cashe, { ...patient, name: 'inner', paths: ['/inner'] });
    const handler: RequestListener = (request, response) =>
      inner(request, response, () => response.end(`${++runs}`));
    const { send } = await listen(handler, undefined, { paths: ['/outer'] });
    const seen = [];
    for (const path of ['/inner', '/outer', '/other']) {
      await text(await send({}, path));
      seen.push((await send({}, path)).headers['cache-status']);
    }
    expect([...seen, runs]).toEqual(['Cashe; hit', 'Cashe; hit', undefined, 4]);
  });

  it('does not wait for itself if a request passes it twice', async () => {
    const { cache, send } = await listen((request, response) =>
      cache(request, response, () => response.end('page')),
    );
    expect([await text(await send()), await text(await send())]).toEqual(['page', 'page']);
  });

  it("does not take a logger's read of a token for that of the audience", async () => {
    const { send } = await listen(
      ({ headers }, response) => response.end(`${headers.authorization} ${++runs}`),
      (request) => queueMicrotask(() => request.headers.authorization),
      { audience: () => nextTurn().then(() => 'guest') },
    );
    for (let count = 0; count < 3; count++) await text(await send({ authorization: 'ann' }));
    expect(runs).toBe(3);
  });

  it.each([
    ['a copy of the token', 'token', [], 4],
    ['a decoded token', 'claims', [], 4],
    ['a copy of an ignored token', 'token', ['authorization'], 4],
    ['what the audience has read', 'user', [], 2],
    ["a copy of the audience's value", 'viewer', [], 2],
    ['a flag', 'isBot', [], 2],
    ['the parameters', 'params', [], 2],
  ])('decides whether to share if a guard may read %s', async (_, name, ignoreHeaders, count) => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const { send } = await listen(
      (request, response) => response.end(`${JSON.stringify(request[name])} ${++runs}`),
      (request) => {
        Object.assign(request, { token: request.headers.authorization, claims: { ids: [7] } });
        Object.assign(request, { user: { id: 1 }, viewer: { id: 1 } });
        Object.assign(request, { isBot: true, params: { id: '1' } });
      },
      { audience: ({ user }) => user.id, ignoreHeaders },
    );
    for (let visit = 0; visit < 4; visit++) await text(await send({ authorization: 'ann' }));
    const warnings = count === 4 ? [expect.stringContaining(`"request.${name}"`)] : [];
    expect([runs, warn.mock.calls.map(([message]) => message)]).toEqual([count, warnings]);
  });

  it.each([
    ['sets', (response) => response.setHeader('x-frame', 'a')],
    ['removes', (response) => response.removeHeader('x-frame')],
    ['adds', (response) => response.hasHeader('x-frame') || response.setHeader('x-frame', 'a')],
    ['leaves', () => undefined],
  ])('repeats it on a hit if a handler %s a header of outer middleware', async (_, change) => {
    let tickets = 0;
    const { send } = await listen(
      (_request, response) => {
        change(response);
        response.end();
      },
      ({ headers }, response) => {
        response.setHeader('x-ticket', `${++tickets}`);
        if (headers.from !== '-') response.setHeader('x-frame', headers.from);
      },
      { paths: ['/cached/*'] },
    );
    for (const order of ['ab-', 'a-b', 'ba-', '-ab']) {
      for (const [at, from] of [...order.repeat(4)].entries()) {
        const expected = (await send({ from }, '/plain')).headers['x-frame'];
        const { headers } = await send({ from }, `/cached/${order}`);
        expect([order, at, headers['x-frame']]).toEqual([order, at, expected]);
        expect(headers['x-ticket']).toBe(`${tickets}`);
        if (at >= 9)
          expect([order, at, headers['cache-status']]).toEqual([order, at, 'Cashe; hit']);
      }
    }
  });

  it('keeps a response private if its handler looks for a client certificate', async () => {
    const { send } = await listen(({ socket }, response) =>
      response.end(`${socket.getPeerCertificate?.()}`),
    );
    expect((await send()).headers['cache-status']).toBe('Cashe; fwd=miss; detail=connection');
  });

  it('follows the data of a session, and skips no change to it', async () => {
    const session = { cart: 0, notices: 0, cookie: 0 };
    const { send } = await listen(
      ({ session, url }, response) =>
        response.end(url === '/cart' ? `${session.cart} ${++runs}` : `${session.notices--}`),
      (request) => {
        session.cookie++;
        request.session = session;
      },
      { audience: () => 'all' },
    );
    const read = async (path: string) => text(await send({ cookie: 'sid=1' }, path));
    await read('/cart');
    expect([await read('/cart'), await read('/cart')]).toEqual(['0 2', '0 2']);
    session.cart++;
    expect(await read('/cart')).toBe('1 3');
    for (let count = 0; count < 2; count++) {
      session.notices = 1;
      expect([await read('/notice'), session.notices]).toEqual(['1', 0]);
    }
  });

  it.each([
    [{ Link: 'a' }, '1'],
    [{ 'Set-Cookie': 'a' }, '2'],
    [['Set-Cookie', 'a'], '2'],
  ])('takes the headers %j of writeHead into account', async (headers, second) => {
    const { send } = await listen((_, response) =>
      response.writeHead(200, headers).end(`${++runs}`),
    );
    expect([await text(await send()), await text(await send())]).toEqual(['1', second]);
  });

  describe.each(['before', 'after'])('with a report-only nonce set %s the handler', (when) => {
    it.each([
      ['nowhere', {}, '[1]', 1],
      ['in the body', {}, '["r4nd0m/n0nce+1"]', 2],
      ['escaped in the body', {}, '["r4nd0m\\/n0nce\\u002b1"]', 2],
      ['in a header', { link: '</a.js>; nonce="r4nd0m/n0nce+1"' }, '[1]', 2],
      ['perhaps in an encoded body', { 'content-encoding': 'br' }, '[1]', 2],
    ])('handles a response that has it %s', async (_, headers, body, expected) => {
      const { send } = await listen(
        (_request, response) => {
          runs++;
          response.setHeaders(new Headers(headers)).end(body);
        },
        (_request, response) => {
          const policy = "script-src 'nonce-r4nd0m/n0nce+1'";
          const set = () => response.setHeader('content-security-policy-report-only', policy);
          const { writeHead } = response;
          if (when === 'before') set();
          else response.writeHead = (...args) => Reflect.apply(writeHead, set(), args);
        },
      );
      for (let count = 0; count < 2; count++) await text(await send());
      expect(runs).toBe(expected);
    });
  });

  it.each(['write', 'flushHeaders'])(
    'opens concurrent streams that begin with %s',
    async (call) => {
      const open: ServerResponse[] = [];
      const { send } = await listen((_, response) => {
        open.push(response);
        response[call]('');
      });
      const streams = await Promise.all([send(), send(), send()]);
      for (const response of open) response.end(`${++runs}`);
      expect((await Promise.all(streams.map(text))).sort()).toEqual(['1', '2', '3']);
    },
  );

  it('neither stores nor shares the response to an aborted request', async () => {
    const { send, start } = await listen((_, response) => {
      if (++runs === 1) response.on('close', () => response.end('half'));
      else response.end('whole');
    });
    const first = start().on('error', () => undefined);
    await until(() => runs === 1);
    const second = send();
    await until(() => cashe.stats().misses === 2);
    first.destroy();
    expect([await text(await second), await text(await send())]).toEqual(['whole', 'whole']);
  });

  it("does not replay another visitor's part of a header", async () => {
    const { send } = await listen(
      (_, response) => response.appendHeader('link', 'all').end(),
      ({ headers }, response) => response.setHeader('link', [headers.from]),
    );
    await send({ from: 'ann' });
    expect((await send({ from: 'bob' })).headers.link).toBe('bob, all');
  });

  it("does not store what outer middleware appends to the handler's header", async () => {
    const { send } = await listen(
      (_, response) => response.setHeader('link', ['all']).end(),
      ({ headers }, response) => {
        const { writeHead } = response;
        response.writeHead = (code) =>
          writeHead.call(response.appendHeader('link', headers.from), code);
      },
    );
    await send({ from: 'ann' });
    expect((await send({ from: 'bob' })).headers).toMatchObject({
      link: 'all, bob',
      'cache-status': 'Cashe; hit',
    });
  });

  it('follows the dependencies of a handler behind two caches', async () => {
    const inner = expressCache(cashe, { ...patient, name: 'inner' });
    const { send } = await listen((request, response) =>
      inner(request, response, () => {
        cashe.dependOn('row');
        response.end(`${++runs}`);
      }),
    );
    expect([await text(await send()), await text(await send())]).toEqual(['1', '1']);
    await cashe.invalidateTag('row');
    expect(await text(await send())).toBe('2');
  });

  it('shares by path, but skips no authentication that comes after the cache', async () => {
    const { send } = await listen(
      (request, response) => {
        // So does a mounted router.
        request.url = '/';
        request.user = request.token;
        response.end(`${++runs}`);
      },
      (request) => Object.assign(request, { token: request.headers.authorization }),
      { audience: ({ url }) => url === '/api' && 'all' },
    );
    const seen = [];
    for (const headers of [{}, {}, ...Array(3).fill({ authorization: 'ann' })])
      seen.push(await text(await send(headers, '/api')));
    expect(seen).toEqual(['1', '1', '2', '3', '4']);
  });

  it('caches a response although outer middleware writes after it', async () => {
    const source = cashe.addSource({ name: 'db', maxLagMs: 0, catchUp: async () => undefined });
    let writes = 0;
    const { send } = await listen(
      (_, response) => response.end(`${++runs}`),
      (_, response) =>
        response.on('finish', async () => {
          await nextTurn();
          source.currentLoad()?.writesLate();
          writes++;
        }),
    );
    await text(await send());
    await until(() => writes === 1);
    expect(await text(await send())).toBe('1');
  });

  it("caches a response although outer middleware writes in the handler's writeHead", async () => {
    const { write, writes } = lateWriter();
    const { send } = await listen(
      (_, response) => response.writeHead(200).end(`${++runs}`),
      (_, response) => {
        const { writeHead } = response;
        response.writeHead = (code) => {
          write();
          return writeHead.call(response, code);
        };
      },
    );
    await text(await send());
    await Promise.all(writes);
    expect(await text(await send())).toBe('1');
  });

  it("does not store what outer middleware's timer sends while the handler runs", async () => {
    const { send } = await listen(
      (_, response) => ++runs > 1 && response.end('ok'),
      (_, response) => runs === 0 && until(() => runs === 1).then(() => response.end('retry')),
    );
    expect((await send()).headers['cache-status']).toBe('Cashe; fwd=miss; detail=preempted');
    expect(await text(await send())).toBe('ok');
  });

  it('stores what a handler sends from the callback of a shared connection', async () => {
    let waiting: ServerResponse | undefined;
    void until(() => waiting !== undefined).then(() => waiting!.end('ok'));
    const { send } = await listen((_, response) => {
      if (waiting) response.end('again');
      waiting = response;
    });
    expect([await text(await send()), await text(await send())]).toEqual(['ok', 'ok']);
  });

  it('keeps a host with a path from taking the key of another URL', async () => {
    const { send } = await listen(({ url }, response) => response.end(url));
    await send({ host: 'shop.test/a' }, '/b');
    expect(await text(await send({ host: 'shop.test' }, '/a/b'))).toBe('/a/b');
  });
});
