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
const paths = [
  ...['/users/:id', '/shops/:shop/items/:id', '/tags/:id', '/passed/:id', '/both/:id'],
  ...['/orgs/me/users/:id', '/mixed/all/:id', '/v1/users/:id', '/set/:id', '/used/:id'],
  ...['/replaced/:id', '/renamed/:id', '/lost/:id', '/teams/7/users/:id'],
];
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
  '/orgs/:id/users/me': own,
  '/v1/users/:id': shared,
};
const urls = ['/users/me', '/users/7', '/shops/mine/items/7', '/shops/é/items/7', '/tags/7'];
urls.push('/orgs/me/users/me', '/v1/users/1');
/** Their routes set the parameter `id` themselves, or call the not-found handler. */
const disguisedUrls = {
  express: ['/set/me', '/used/me', '/replaced/me', '/renamed/me'],
  fastify: ['/set/me', '/teams/7/users/me', '/lost/me'],
  hono: ['/set/me', '/lost/me'],
  koa: ['/set/me'],
  fetch: ['/set/me'],
};
/** As a route does to reuse the controller of `/users/:id`. */
function setId({ params }, ...rest) {
  params.id = 'me';
  return rest.at(-1)?.();
}
/** The named route passes the first on. For the others, a private route runs too. */
const chainedUrls = ['/passed/me', '/both/me', '/mixed/all/me'];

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
  if (isInMount) app.use(['/passed', '/both', '/mixed'], cache);
  app.get('/passed/:id', passOn).use('/passed/:id', sendOwn);
  app.get('/both/me', passOn).get('/both/:id', sendOwn);
  app.get('/mixed/:id/me', passOn).get('/mixed/all/:id', sendOwn);
  app.get('/set/me', setId, sendOwn);
  app.use('/used/me', (request, response) => setId(request, () => sendOwn(request, response)));
  app.param('name', (request, _response, next) => setId(request, next));
  app.use('/renamed/:name', sendOwn);
  app.use('/replaced/me', (request, response) => {
    request.params = { id: 'me' };
    sendOwn(request, response);
  });
  return app;
}

/** The cache is a middleware of each route that responds. `/both/me` has run before it. */
async function inRoutes(name, options) {
  const { default: create, Hono } = await import(name);
  const isExpress = name.startsWith('express');
  const { expressCache, honoCache, koaCache } = adapters;
  const cache = (isExpress ? expressCache : Hono ? honoCache : koaCache)(cashe, options);
  const router = isExpress ? create() : Hono ? new Hono() : new Router();
  router.get('/both/me', passOn);
  for (const [route, handle] of Object.entries({ ...routes, '/both/:id': own })) {
    router.get(route, cache, (context, response) => {
      if (isExpress) return response.send(handle());
      return Hono ? context.text(handle()) : Object.assign(context, { body: handle() });
    });
  }
  if (isExpress) return router;
  return Hono ? getRequestListener(router.fetch) : new Koa().use(router.routes()).callback();
}

async function hono(name, options) {
  const app = new (await import(name)).Hono().use(adapters.honoCache(cashe, options));
  app.use('/users/:id', passOn);
  for (const [route, handle] of Object.entries(routes)) app.get(route, (c) => c.text(handle()));
  app.get('/passed/:id', passOn).notFound((c) => c.text(own(), 200));
  app.get('/set/me', (c) => setId({ params: c.req.param() }, () => c.text(own())));
  app.get('/lost/:id', (c) => c.notFound());
  app.on('GET', ['/both/me', '/mixed/:id/me'], async (c, next) => {
    await next();
    c.res = c.text(own());
  });
  app.on('GET', ['/both/:id', '/mixed/all/:id'], (c) => c.text(shared()));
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
  // These come first, so that the first request finds Express's layers unwrapped.
  routesOfExpress: (options) => inRoutes('express', options),
  routesOfExpress4: (options) => inRoutes('express4', options),
  routesOfHono: (options) => inRoutes('hono', options),
  routesOfKoa: (options) => inRoutes('koa', options),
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
    for (const route of ['/set/me', '/teams/:id/users/me'])
      app.get(route, { preHandler: setId }, async () => own());
    app.get('/lost/:id', (_request, reply) => void reply.callNotFound());
    app.setNotFoundHandler((_request, reply) => void reply.code(200).send(own()));
    return (await app.ready()).routing;
  },
  koa(options) {
    const router = new Router().get('/users/:id', passOn);
    for (const [route, handle] of Object.entries(routes))
      router.get(route, (context) => Object.assign(context, { body: handle() }));
    const sendOwn = (context) => Object.assign(context, { body: own() });
    router.get('/passed/:id', passOn).get('/set/me', setId, sendOwn);
    for (const route of ['/both/me', '/mixed/:id/me'])
      router.get(route, (context, next) => next().then(() => sendOwn(context)));
    for (const route of ['/both/:id', '/mixed/all/:id'])
      router.get(route, (context) => Object.assign(context, { body: shared() }));
    const app = new Koa().use(adapters.koaCache(cashe, options));
    return app.use(router.routes()).use(sendOwn).callback();
  },
  /** As in Next.js, except that the other routes pass no parameters. */
  fetch(options) {
    const handle = (_request, { params }) =>
      params.then((given) => new Response(given.id ? shared() : setId({ params: given }, own)));
    const cached = adapters.fetchCache(cashe, handle, options);
    const known = { '/users/7': { id: '7' }, '/shops/%C3%A9/items/7': { shop: 'é', id: '7' } };
    known['/v1/users/1'] = { id: '1' };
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
  const chained = name.startsWith('routesOf') ? ['/both/me'] : chainedUrls;
  const disguised = disguisedUrls[name.replace(/4$/, '')] ?? [];
  for (const url of [...(hasNext ? chained : []), ...urls, ...disguised]) {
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
