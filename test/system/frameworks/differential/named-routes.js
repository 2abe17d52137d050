// Private routes whose URLs match the patterns of public ones. They depend on the visitor in a way
// that the cache cannot see. Prints the URLs that have had a hit, for each framework.
import 'reflect-metadata';
import { strictEqual } from 'node:assert';
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from '@cashe/client';
import * as adapters from '@cashe/client/http';
import { getRequestListener } from '@hono/node-server';
import Router from '@koa/router';
import { Controller, Get, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import Fastify from 'fastify';
import Koa from 'koa';

const cashe = await connect(process.env.CASHE_URL, { timeoutMs: 100_000 });
const paths = ['/users/:id', '/shops/:shop/items/:id', '/tags/:id', '/passed/:id', '/both/:id'];
const visitors = new AsyncLocalStorage();
const own = () => `for ${visitors.getStore()}`;
const shared = () => 'for all';
const passOn = (...args) => args.at(-1)();
/** In the order in which the frameworks try them. */
const routes = {
  '/users/me': own,
  '/users/:id': shared,
  '/shops/mine/items/:id': own,
  '/shops/:shop/items/:id': shared,
  '/tags/:name': own,
};
const urls = ['/users/me', '/users/7', '/shops/mine/items/7', '/shops/é/items/7', '/tags/7'];
/** The named route passes the first on. For the second, a private route runs too. */
const chainedUrls = ['/passed/me', '/both/me'];

async function express(name, options, isInMount) {
  const { default: create } = await import(name);
  const cache = adapters.expressCache(cashe, options);
  const app = create().use(isInMount ? passOn : cache);
  app.use('/users/:id', passOn).use('/shops/:shop', passOn);
  for (const [route, handle] of Object.entries(routes)) {
    const [, mount, rest] = /^(\/[^/]+\/[^/]+)(.*)/.exec(route);
    const router = create.Router().use(isInMount ? cache : passOn);
    router.get(rest || '/', (_request, response) => response.send(handle()));
    app.use(mount, router);
  }
  const sendOwn = (_request, response) => response.send(own());
  if (isInMount) app.use(['/passed', '/both'], cache);
  app.get('/passed/:id', passOn).use('/passed/:id', sendOwn);
  app.get('/both/me', passOn).get('/both/:id', sendOwn);
  return app;
}

async function hono(name, options) {
  const app = new (await import(name)).Hono().use(adapters.honoCache(cashe, options));
  app.use('/users/:id', passOn);
  for (const [route, handle] of Object.entries(routes)) app.get(route, (c) => c.text(handle()));
  app.get('/passed/:id', passOn).notFound((c) => c.text(own(), 200));
  app.get('/both/me', async (c, next) => {
    await next();
    c.res = c.text(own());
  });
  app.get('/both/:id', (c) => c.text(shared()));
  return getRequestListener(app.fetch);
}

async function nest(options, ...platform) {
  class Routes {}
  class Root {}
  for (const [route, handle] of Object.entries(routes)) {
    Routes.prototype[route] = () => handle();
    Get(route)(Routes.prototype, route, Object.getOwnPropertyDescriptor(Routes.prototype, route));
  }
  Controller()(Routes);
  Module({ controllers: [Routes] })(Root);
  const app = await NestFactory.create(Root, ...platform, { logger: false });
  adapters.nestCache(app, cashe, options);
  await app.init();
  const instance = app.getHttpAdapter().getInstance();
  return platform.length > 0 ? (await instance.ready()).routing : instance;
}

const apps = {
  express: (options) => express('express', options, false),
  express4: (options) => express('express4', options, false),
  inMount: (options) => express('express', options, true),
  hono: (options) => hono('hono', options),
  hono4: (options) => hono('hono4', options),
  nest: (options) => nest(options),
  nestOnFastify: (options) => nest(options, new FastifyAdapter()),
  async fastify(options) {
    const app = Fastify();
    adapters.fastifyCache(app, cashe, options);
    for (const [route, handle] of Object.entries(routes)) app.get(route, async () => handle());
    return (await app.ready()).routing;
  },
  koa(options) {
    const router = new Router().get('/users/:id', passOn);
    for (const [route, handle] of Object.entries(routes))
      router.get(route, (context) => Object.assign(context, { body: handle() }));
    const sendOwn = (context) => Object.assign(context, { body: own() });
    router.get('/passed/:id', passOn);
    router.get('/both/me', (context, next) => next().then(() => sendOwn(context)));
    router.get('/both/:id', (context) => Object.assign(context, { body: shared() }));
    const app = new Koa().use(adapters.koaCache(cashe, options));
    return app.use(router.routes()).use(sendOwn).callback();
  },
  /** As in Next.js, except that the other routes pass no parameters. */
  fetch(options) {
    const handle = (_request, { params }) =>
      params.then(({ id }) => new Response(id ? shared() : own()));
    const cached = adapters.fetchCache(cashe, handle, options);
    const known = { '/users/7': { id: '7' }, '/shops/%C3%A9/items/7': { shop: 'é', id: '7' } };
    return getRequestListener((request) =>
      cached(request, { params: Promise.resolve(known[new URL(request.url).pathname] ?? {}) }),
    );
  },
};

const hits = {};
for (const [name, start] of Object.entries(apps)) {
  const listener = await start({ name: `named-${name}`, paths, tags: ['shop'] });
  const server = createServer((request, response) =>
    visitors.run(request.headers['x-real-ip'], listener, request, response),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const withHits = new Set();
  const hasNext = !/^(nest|fastify|fetch)/.test(name);
  for (const url of hasNext ? [...urls, ...chainedUrls] : urls) {
    for (const visitor of 'abc') {
      const target = `http://127.0.0.1:${server.address().port}${url}`;
      const response = await fetch(target, { headers: { 'x-real-ip': visitor } });
      const seen = `${name} ${url} ${(await response.text()).replace('all', visitor)}`;
      strictEqual(seen, `${name} ${url} for ${visitor}`);
      if (response.headers.get('cache-status') === 'Cashe; hit') withHits.add(url);
    }
  }
  hits[name] = [...withHits];
}
process.stdout.write(JSON.stringify(hits), () => process.exit());
