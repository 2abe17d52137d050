// Runs two instances each of a Next.js and an Express application on the SDK's adapters. The
// frameworks are installed from frameworks/package.json, which keeps them out of the root.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { ClusterProcess, freePorts, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { lockNewestLibraries } from '../../tools/bench/test/support/newest-libraries.js';
import { Project, repository } from './support/projects.js';

const HOUR_MS = 3_600_000;
const SETUP_MS = 900_000;
const timeoutMs = 100_000;
const next = 'node_modules/next/dist/bin/next';
const project = new Project();
const stops: (() => Promise<unknown>)[] = [];
/** Supplies the text of every article. Without a text, the article is not found. */
let article: () => string | Promise<string> = () => '';
const requested = new Set<string>();
const origin = createServer(async ({ url }, response) => {
  requested.add(url);
  response.end(url.startsWith('/articles/') ? await article() : `${Math.random()}`);
});
let cluster: ClusterProcess;
let cashe: Cashe;
let errorOutput = '';

/** Starts two instances of a program, and returns their URLs. */
async function startTwo(...args: string[]): Promise<string[]> {
  const started = (await freePorts(2)).map(async (port) => {
    const env = { ...project.env, PORT: `${port}`, CASHE_URL: `cashe://${cluster.endpoints}` };
    const child = spawn('node', args, {
      cwd: project.directory,
      env,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    child.stderr.on('data', (text) => {
      errorOutput += text;
    });
    const exited = once(child, 'exit');
    stops.push(() => Promise.all([child.kill('SIGKILL'), exited]));
    const url = `http://127.0.0.1:${port}`;
    await waitUntil(`${args[0]} responds`, SETUP_MS / 3, async () => (await fetch(url)).text());
    return url;
  });
  return Promise.all(started);
}

function typeErrorsIn(file: string): Promise<string> {
  const flags = ['--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext'];
  return project.run(join(repository, 'node_modules/.bin/tsc'), ...flags, file);
}

beforeAll(async () => {
  cpSync(join(__dirname, 'frameworks'), project.directory, { recursive: true });
  cpSync(join(repository, 'docs/guides'), project.path('guides'), { recursive: true });
  await lockNewestLibraries(project.directory, project.env);
  await project.run('npm', 'ci', '--prefer-offline');
  const packages = ['client', 'codec', 'engine'];
  for (const path of packages.flatMap((name) => [`${name}/package.json`, `${name}/dist`])) {
    const installed = project.path(`node_modules/@cashe/${path}`);
    cpSync(join(repository, 'node_modules/@cashe', path), installed, { recursive: true });
  }
  cpSync(join(repository, 'node_modules/yaml'), project.path('node_modules/yaml'), {
    recursive: true,
  });
  await once(origin.listen(0, '127.0.0.1'), 'listening');
  project.env.ORIGIN = `http://127.0.0.1:${origin.address().port}`;
  project.env.NEXT_TELEMETRY_DISABLED = '1';
  project.env.NODE_ENV = 'production';
  project.env.CASHE_APP_VERSION = '1';
  // The build must not reach a cluster that happens to run on this machine.
  project.env.CASHE_URL = 'none://';
  await project.run('node', next, 'build');
  cluster = await ClusterProcess.start({ size: 1, args: ['--max-value-bytes=512KiB'] });
  cashe = await connect({ endpoints: cluster.endpoints, lazy: true, timeoutMs });
}, SETUP_MS);

afterAll(async () => {
  await Promise.all(stops.map((stop) => stop()));
  origin.close();
  await cashe?.close();
  await cluster?.stop('kill');
  project.remove();
});

it.each(['pages', 'sessions'])(
  "shows visitors the same %s as the framework's own store",
  async (name) => {
    const seeds = 40;
    const first = seeds * Number(process.env.TEST_SEED ?? 0);
    const url = `CASHE_URL=cashe://${cluster.endpoints}`;
    const seen = await project.run(
      'env',
      url,
      'node',
      `differential/${name}.js`,
      `${first}`,
      `${seeds}`,
    );
    expect(Number(seen)).toBeGreaterThan(10 * seeds);
  },
  SETUP_MS,
);

describe('the HTTP cache', () => {
  it.each(['express', 'fastify', 'koa', 'rawKoa', 'hono', 'hono4', 'fetch'])(
    'gives visitors the same responses as %s does without it',
    async (name) => {
      const url = `CASHE_URL=cashe://${cluster.endpoints}`;
      const seed = process.env.TEST_SEED ?? '0';
      const seen = await project.run('env', url, 'node', 'differential/responses.js', name, seed);
      expect(JSON.parse(seen).hits).toBeGreaterThan(50);
    },
    SETUP_MS,
  );

  it.each(['express', 'nest', 'nestOnFastify', 'fastify', 'secureSession', 'koa', 'hono', 'hono4'])(
    'shows each visitor of a %s shop the same with the defaults and the recipe as without it',
    async (name) => {
      const url = `CASHE_URL=cashe://${cluster.endpoints}`;
      const seed = process.env.TEST_SEED ?? '0';
      const hits = await project.run('env', url, 'node', 'differential/visitors.js', name, seed);
      const [byDefault, withRecipe] = JSON.parse(hits);
      expect(byDefault).toEqual(['crawler']);
      const users = ['annAtHome', 'annAtWork', 'bob', 'guest'];
      expect(withRecipe).toEqual(expect.arrayContaining(['crawler', 'staff', 'reader', ...users]));
    },
    SETUP_MS,
  );

  it(
    'shows visitors the same whichever input a handler, a guard or middleware uses',
    async () => {
      const url = `CASHE_URL=cashe://${cluster.endpoints}`;
      const seed = process.env.TEST_SEED ?? '0';
      const hits = await project.run('env', url, 'node', 'differential/inputs.js', seed);
      expect(Math.min(...Object.values<number>(JSON.parse(hits)))).toBeGreaterThan(100);
    },
    SETUP_MS,
  );

  it(
    'shares only the named routes of a service, and skips no guard, write or interceptor',
    async () => {
      const url = `CASHE_URL=cashe://${cluster.endpoints}`;
      const seed = process.env.TEST_SEED ?? '0';
      const hits = await project.run('env', url, 'node', 'differential/routes.js', seed);
      const [usual, inNest] = [
        ['/page', '/dated', '/entity', '/wrapped', '/paged', '/status', '/framed'],
        ['/page', '/guarded', '/dated', '/wrapped', '/copied', '/status', '/framed'],
      ];
      expect(JSON.parse(hits)).toEqual({
        ...{ express: usual, fastify: usual, koa: usual, hono: usual, hono4: usual },
        ...{ nest: inNest, nestOnFastify: inNest },
      });
    },
    SETUP_MS,
  );

  it('does not take a private route for the parameter of a named one', async () => {
    const url = `CASHE_URL=cashe://${cluster.endpoints}`;
    const hits = JSON.parse(await project.run('env', url, 'node', 'differential/named-routes.js'));
    const shared = ['/users/7', '/shops/é/items/7', '/v1/users/1'];
    expect(Object.values(hits)).toEqual(Array(14).fill(shared));
  });

  it('gives no hit that would skip a guard of NestJS or a cookie, or cross mounts', async () => {
    const url = `CASHE_URL=cashe://${cluster.endpoints}`;
    expect(JSON.parse(await project.run('env', url, 'node', 'differential/misuse.js'))).toEqual({
      expressInNest: 'Cashe; fwd=miss; detail=use-nestCache',
      fastifyInNest: expect.stringContaining('use nestCache'),
      cookieOnOutgoing: 'Cashe; fwd=miss; detail=set-cookie',
      cookieOfOuterMiddleware: expect.stringContaining('fwd='),
      caughtInKoa: 'Cashe; fwd=miss; detail=error',
      otherMount: 'Cashe; fwd=miss',
      unnamedMount: null,
      equalValidation: 'Cashe; hit',
      otherValidation: 'Cashe; fwd=miss',
      renderer: 'Cashe; fwd=miss; detail=context.render',
      layout: 'Cashe; fwd=miss; detail=context.getLayout',
      rendererOfHono4: 'Cashe; fwd=miss; detail=context.render',
      parsedCookie: 'Cashe; fwd=miss; detail=cookie',
    });
  });

  it('has the types that the frameworks expect', async () => {
    project.write(
      'http-types.ts',
      `import { connect } from '@cashe/client';
      import { expressCache, fastifyCache, fetchCache } from '@cashe/client/http';
      import { honoCache, koaCache, nestCache } from '@cashe/client/http';
      import { NestFactory } from '@nestjs/core';
      import express from 'express';
      import { type FastifyRequest, fastify } from 'fastify';
      import { type Context, Hono } from 'hono';
      import { Hono as Hono4 } from 'hono4';
      import Koa from 'koa';
      const cashe = connect();
      const shop = { name: 'shop', paths: ['/'] };
      express().use(expressCache(cashe, { ...shop, audience: (request) => request.get('tenant') }));
      express().get('/:id', expressCache(cashe, shop), ({ params }, res) => res.json(params.id));
      new Koa().use(koaCache<Koa.Context>(cashe, { ...shop, audience: ({ host }) => host }));
      fastifyCache<FastifyRequest>(fastify(), cashe, { ...shop, audience: (req) => req.hostname });
      const nest = await NestFactory.create(class {});
      nestCache(nest, cashe, { ...shop, audience: ({ user }) => user?.id });
      new Hono().use(honoCache<Context>(cashe, { ...shop, audience: ({ req }) => req.path }));
      new Hono4().use('/api/*', honoCache(cashe, { ...shop, ignoreHeaders: ['x-build'] }));
      fetchCache(cashe, (request) => new Response(request.url), { name: 'echo' });
      // @ts-expect-error It would run a handler after its request.
      koaCache(cashe, { ...shop, verify: 1 });
      // @ts-expect-error It covers a whole application, and so needs paths.
      honoCache(cashe, { name: 'shop' });`,
    );
    expect(await typeErrorsIn('http-types.ts')).toBe('');
  });
});

describe('Next.js', () => {
  let [a, b] = ['', ''];
  beforeAll(async () => {
    [a, b] = await startTwo(next, 'start', '--hostname=127.0.0.1');
  }, SETUP_MS);

  it('caches a route handler with fetchCache, until its tag is invalidated', async () => {
    const read = async (headers = {}) => (await fetch(`${a}/items/7`, { headers })).text();
    const cached = await waitUntil('a hit', timeoutMs, async () => {
      const text = await read();
      return text === (await read()) ? text : undefined;
    });
    expect(await read({ cookie: 'user=ann' })).not.toBe(cached);
    await cashe.invalidateTag('item:7');
    expect(await read()).not.toBe(cached);
  });

  it('notices what a route handler does with `headers` and `cookies`', async () => {
    const visit = (id: string, address: string) =>
      fetch(`${a}/items/${id}`, { headers: { 'x-forwarded-for': address } });
    for (const address of ['192.0.2.1', '192.0.2.2', '192.0.2.1']) {
      expect(await (await visit('address', address)).json()).toBe(address);
      expect((await visit('cookie', address)).headers.has('set-cookie')).toBe(true);
    }
  });

  /** A post shows three random numbers: from a fetch, a cached function and its render. */
  async function get(url: string) {
    const response = await fetch(url);
    const numbers = /<p>(.*?)<\/p>/.exec(await response.text())[1].split(' ');
    return { numbers, cache: response.headers.get('x-nextjs-cache') };
  }

  /** Next.js does not always wait for its cache before it responds. */
  function when(cache: string, url: string) {
    return waitUntil(`${url} is a ${cache}`, timeoutMs, async () => {
      const page = await get(url);
      return page.cache === cache ? page : undefined;
    });
  }

  const revalidate = (what) =>
    fetch(`${a}/revalidate`, { method: 'POST', body: JSON.stringify(what) });
  const changes = (old, { numbers }) => numbers.map((one, at) => one !== old.numbers[at]);

  it.each(['/posts/built', '/posts/new', '/feed'])(
    'renders %s once for both instances',
    async (path) => {
      const { numbers } = await get(a + path);
      expect(await get(b + path)).toEqual({ numbers, cache: 'HIT' });
    },
  );

  async function publish(path: string, text: string) {
    article = () => text;
    expect((await fetch(`${a}/api/publish?path=${path}`)).status).toBe(200);
  }

  /** Removes the entries, but not the record of revalidations. */
  async function evict() {
    for await (const { key } of cashe.scan({ prefix: 'next:', keysOnly: true })) {
      if (key !== 'next:tags') await cashe.delete(key);
    }
  }

  it('never turns a page that was published after the build back into a 404', async () => {
    const path = '/articles/draft';
    expect((await fetch(b + path)).status).toBe(404);
    await publish(path, 'live');
    expect(await get(b + path)).toEqual({ numbers: ['live'], cache: 'HIT' });
    await evict();
    article = () => 'broken';
    expect((await fetch(b + path)).status).toBe(500);
    article = () => 'live';
    for (const url of [b, a]) expect((await get(url + path)).numbers).toEqual(['live']);
  });

  it('serves the last good page during and after a res.revalidate that fails', async () => {
    const path = '/articles/failing';
    await publish(path, 'good');
    let during: unknown;
    article = async () => {
      article = () => 'broken';
      during = (await fetch(b + path)).status;
      return 'broken';
    };
    expect([(await fetch(`${a}/api/publish?path=${path}`)).status, during]).toEqual([500, 200]);
    for (const url of [b, a]) expect((await get(url + path)).numbers).toEqual(['good']);
  });

  it.each(['kept', 'evicted'])(
    'lets no slow render undo res.revalidate, whose page is %s',
    async (fate) => {
      const path = `/articles/${fate}`;
      let finish: ((text: string) => void) | undefined;
      article = () =>
        new Promise((resolve) => {
          finish = resolve;
        });
      const slow = get(b + path);
      await waitUntil('the render has begun', timeoutMs, async () => finish);
      await publish(path, 'new');
      if (fate === 'evicted') await evict();
      finish('old');
      await slow;
      for (const url of [b, a]) expect((await get(url + path)).numbers).toEqual(['new']);
    },
  );

  it('keeps no page that has joined a call from before a revalidation', async () => {
    let finish: ((text: string) => void) | undefined;
    article = () => new Promise((resolve) => (finish = resolve));
    const slow = get(`${b}/shared/list`);
    await waitUntil('the call has begun', timeoutMs, async () => finish);
    article = () => 'new';
    await revalidate({ tag: 'shared' });
    const mark = async () =>
      (await cashe.commands.hget('next:tags', 'expired:shared')) ?? undefined;
    await waitUntil('the revalidation is stored', timeoutMs, mark);
    const joining = get(`${b}/shared/detail`);
    const hasJoined = async () => requested.has('/rendering/detail') || undefined;
    await waitUntil('the second page has joined', timeoutMs, hasJoined);
    finish('old');
    await Promise.all([slow, joining]);
    for (const url of [a, b]) {
      expect((await when('HIT', `${url}/shared/detail`)).numbers).toEqual(['new']);
    }
  });

  it("shares and revalidates 'use cache: remote'", async () => {
    const value = async (url) => (await get(`${url}/remote`)).numbers[0];
    await waitUntil(
      'the instances agree',
      timeoutMs,
      async () => (await value(a)) === (await value(b)) || undefined,
    );
    const first = await value(b);
    await revalidate({ tag: 'remote' });
    await waitUntil(
      'the value changes',
      timeoutMs,
      async () => (await value(b)) !== first || undefined,
    );
  });

  it('shares the lifetime and the prefetch segments of a page', async () => {
    const prefetch = async (url) => {
      const headers = {
        rsc: '1',
        'next-router-prefetch': '1',
        'next-router-segment-prefetch': '/_tree',
      };
      const response = await fetch(`${url}/posts/prefetched`, { headers });
      return [response.status, response.headers.get('cache-control'), await response.text()];
    };
    await get(`${a}/posts/prefetched`);
    const expected = await prefetch(a);
    expect(expected.slice(0, 2)).toEqual([200, expect.stringContaining('s-maxage=900')]);
    expect(await prefetch(b)).toEqual(expected);
  });

  it.each([
    ["a fetch's last tag", '/posts/1', { tag: '1:127'.padEnd(256, '.') }, [true, false, true]],
    ["a function's tag", '/posts/2', { tag: 'computed:2' }, [false, true, true]],
    ['a page with its data', '/posts/3', { path: '/posts/3' }, [true, true, true]],
    ['a route handler', '/feed', { path: '/feed' }, [true]],
  ])('revalidates %s for the other instance', async (_, path, what, changed) => {
    const other = await when('HIT', `${b}/posts/other`);
    const before = await when('HIT', a + path);
    await revalidate(what);
    expect(changes(before, await when('MISS', b + path))).toEqual(changed);
    expect(await get(`${b}/posts/other`)).toEqual(other);
  });

  it.each([
    ['fetch', '/posts/4', '4:0'.padEnd(256, '.'), [true, false, true]],
    ['function', '/posts/5', 'computed:5', [false, true, true]],
  ])('serves a stale page while it revalidates a %s', async (_, path, tag, changed) => {
    const before = await when('HIT', a + path);
    await revalidate({ tag, profile: 'max' });
    expect((await when('STALE', b + path)).numbers).toEqual(before.numbers);
    expect(changes(before, await when('HIT', b + path))).toEqual(changed);
    expect(errorOutput).not.toContain('CASHE_');
  });

  it('rejects the cached functions whose results it would keep, and no other', async () => {
    expect(await (await fetch(`${a}/functions`)).json()).toEqual([
      1,
      expect.stringContaining(`"used" was called in 'use cache'`),
      expect.stringContaining('"unstable" was called in unstable_cache'),
    ]);
  });
});

describe('express-session', () => {
  let [a, b] = ['', ''];
  beforeAll(async () => {
    [a, b] = await startTwo('sessions.js');
  }, SETUP_MS);

  async function login() {
    const response = await fetch(`${a}/login`);
    const headers = { cookie: response.headers.get('set-cookie').split(';')[0] };
    const get = async (url) => (await fetch(url, { headers })).json();
    return { key: `sess:${await response.json()}`, headers, get };
  }

  it('shares a session', async () => {
    const { get } = await login();
    expect([await get(`${b}/visit`), await get(`${a}/visit`)]).toEqual([1, 2]);
  });

  it('does not undo a logout when an earlier request saves', async () => {
    const { key, headers, get } = await login();
    const slow = await fetch(`${a}/slow-visit`, { headers });
    await get(`${b}/logout`);
    await get(`${a}/resume`);
    expect([await slow.text(), await cashe.has(key)]).toEqual(['1', false]);
  });

  it('has saved a new or changed session when its redirect arrives', async () => {
    const headers = { cookie: '' };
    for (let visits = 2; visits <= 60; visits += 2) {
      // Like a browser, this does not wait for the body.
      const redirect = await fetch(`${a}/redirect`, { headers, redirect: 'manual' });
      [headers.cookie] = redirect.headers.get('set-cookie').split(';');
      expect(await (await fetch(`${b}/visit`, { headers })).json()).toBe(visits);
      await redirect.text();
    }
  });

  it('sends no redirect if the save fails, but lets the application send an error', async () => {
    await expect(fetch(`${a}/too-large`, { redirect: 'manual' })).rejects.toThrow('fetch failed');
    expect(await (await fetch(`${a}/too-large?step=save`)).json()).toBe('TOO_LARGE');
  });

  it.each([
    ['touch', 10],
    ['save', 10],
    ['remember', 20],
  ])('keeps newer data when a slow request that changed none ends with %s', async (step, hours) => {
    const { key, headers, get } = await login();
    const slow = await fetch(`${a}/slow-read?step=${step}`, { headers });
    for (const url of [`${b}/visit`, `${b}/remember`, `${a}/resume`]) await get(url);
    await slow.text();
    expect([Math.round((await cashe.ttl(key)) / HOUR_MS), await get(`${b}/visit`)]).toEqual([
      hours,
      2,
    ]);
  });

  it('reports and renews the expiry, and keeps a changed maxAge', async () => {
    const { key, get } = await login();
    const hours = (ms) => Math.round(ms / HOUR_MS);
    await cashe.touch(key, { ttlMs: 5 * HOUR_MS });
    expect([await get(`${b}/age`), await cashe.ttl(key)].map(hours)).toEqual([5, 1]);
    await get(`${a}/remember`);
    await get(`${b}/visit`);
    expect(hours(await cashe.ttl(key))).toBe(10);
  });

  it('has the type of a store', async () => {
    project.write(
      'types.ts',
      `import { connect } from '@cashe/client';
      import { createSessionStore } from '@cashe/client/express-session';
      import session from 'express-session';
      const store = createSessionStore(session, connect());
      session({ store, secret: 'test' });
      store.ids((_, ids) => ids?.join());
      store.length((_, count) => count?.toFixed());`,
    );
    expect(await typeErrorsIn('types.ts')).toBe('');
  });
});
