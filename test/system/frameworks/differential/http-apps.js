// One application in four frameworks, each with compression, CORS, request ids and, where the cache
// can see it, a cookie that is added at the last moment. Without `cashe`, it has no cache.
// `handle(url, headers)` returns `{ status, headers, body, session }`. Each returns a listener.
import { Readable } from 'node:stream';
import { expressCache, fastifyCache, fetchCache, honoCache, koaCache } from '@cashe/client/http';

const load = async (name) => (await import(name)).default;

export const apps = {
  async express(handle, cashe, options) {
    const [express, compression, cors] = await Promise.all(
      ['express', 'compression', 'cors'].map(load),
    );
    const beforeHead = (hook) => (request, response, next) => {
      const { writeHead } = response;
      response.writeHead = (...args) => {
        hook(request, response);
        return writeHead.apply(response, args);
      };
      next();
    };
    const app = express().use(compression(), cors({ origin: true }));
    app.use(
      beforeHead((request, response) => {
        response.set('x-ticket', request.get('x-visit'));
        if (request.session) response.append('set-cookie', request.session);
      }),
    );
    if (cashe) app.use(expressCache(cashe, options));
    app.use(
      '/text',
      beforeHead((_request, response) => response.set('x-inner', 'late')),
    );
    app.use(async (request, response) => {
      const { status, headers, body, session } = await handle(request.url, request.headers);
      request.session = session;
      response.status(status).set(headers);
      if (body instanceof Readable) body.pipe(response);
      else response.send(body);
    });
    return app.use((error, _request, response, _next) => response.status(500).send(error.message));
  },

  async fastify(handle, cashe, options) {
    const app = (await load('fastify'))();
    await app.register(import('@fastify/compress'));
    await app.register(import('@fastify/cors'), { origin: true });
    app.addHook('onSend', async (request, reply, payload) => {
      reply.header('x-ticket', request.headers['x-visit']);
      return typeof payload === 'string' ? `${payload}\n` : payload;
    });
    if (cashe) fastifyCache(app, cashe, options);
    app.addHook('onSend', async (request, reply) => {
      if (request.session) reply.header('set-cookie', request.session);
    });
    const preHandler = async (request, reply) =>
      request.headers['x-visit'].endsWith('13') ? reply.code(403).send('banned') : undefined;
    app.get('/*', { preHandler }, async (request, reply) => {
      const { status, headers, body, session } = await handle(request.url, request.headers);
      request.session = session;
      reply.code(status).headers(headers);
      return body;
    });
    await app.ready();
    return app.routing;
  },

  async koa(handle, cashe, options) {
    const [Koa, compress, cors] = await Promise.all(['koa', 'koa-compress', '@koa/cors'].map(load));
    const app = new Koa().use(compress()).use(cors({ origin: (context) => context.get('origin') }));
    app.silent = true;
    app.use(async (context, next) => {
      context.set('x-ticket', context.get('x-visit'));
      await next();
      if (context.session) context.append('set-cookie', context.session);
      if (options.rawJson) return;
      if (context.body?.constructor === Object) context.body.visit = context.get('x-visit');
    });
    if (cashe) app.use(koaCache(cashe, options));
    app.use(async (context) => {
      const { headers, ...rest } = await handle(context.url, context.headers);
      Object.assign(context, rest).set(headers);
    });
    return app.callback();
  },

  rawKoa: (handle, cashe, options) => apps.koa(handle, cashe, { ...options, rawJson: true }),

  hono4: (handle, cashe, options) => apps.hono(handle, cashe, options, 'hono4'),

  fetch: (handle, cashe, options) => apps.hono(handle, cashe, options, 'hono', true),

  async hono(handle, cashe, options, hono = 'hono', isMounted = false) {
    const { Hono } = await import(hono);
    const inner = new Hono().onError((error, context) => context.text(error.message, 500));
    inner.get('*', async (context) => {
      const { pathname, search } = new URL(context.req.url);
      const { status, headers, body, session } = await handle(
        pathname + search,
        context.req.header(),
      );
      if (isMounted && session) context.header('set-cookie', session);
      else context.set('cookie', session);
      if (body?.constructor === Object) return context.json(body, status, headers);
      if (typeof body === 'string') return context.text(body, status, headers);
      return context.body(
        body instanceof Readable ? ReadableStream.from(body) : body,
        status,
        headers,
      );
    });
    const app = new Hono().use(
      (await import(`${hono}/compress`)).compress(),
      (await import(`${hono}/cors`)).cors({ origin: (origin) => origin }),
      async (context, next) => {
        await next();
        context.header('x-ticket', context.req.header('x-visit'));
        if (context.var.cookie) context.header('set-cookie', context.var.cookie);
      },
    );
    if (isMounted) {
      const { mount } = await import('hono/mount');
      app.all('/*', mount(cashe ? fetchCache(cashe, inner.fetch, options) : inner.fetch));
    } else {
      if (cashe) app.use(honoCache(cashe, options));
      app.route('/', inner);
    }
    return (await import('@hono/node-server')).getRequestListener(app.fetch);
  },
};
