// One shop in each framework, with its usual plugins, and the cache as the guide adds it. Each takes
// `{ cashe, options }` and a choice for each of its `orders`, and returns a listener.
import { randomUUID } from 'node:crypto';
import { addCache } from './guide.js';

const load = async (name) => (await import(name)).default;
const secret = 'a secret of at least thirty-two characters';
const SEARCHES_MAX = 3;
const HOUR_MS = 3_600_000;

/** Returns a body. `user` is what the application's authentication has found. */
function respond({ method, url, headers }, session, user, nonce) {
  const [route, value] = url.split('/').slice(2);
  if (method === 'POST') session[route] = value;
  if (route === 'notice' && method === 'GET' && session.notice) {
    const { notice } = session;
    session.notice = undefined;
    return { notice };
  }
  if (route === 'reports') return { key: headers['x-api-key'] };
  if (route === 'early') return { staff: headers['x-staff'] };
  return { url, ...{ cart: { cart: session.cart }, me: { user }, page: { nonce } }[route] };
}

const userOf = ({ authorization }, { login }) =>
  (authorization ?? login) && { id: authorization ?? login, role: 'customer' };
const lacksKey = ({ url, headers }) => url === '/api/reports' && !headers['x-api-key'];

async function addExpressPlugins(app, { saveUninitialized, reportOnly }) {
  const [session, helmet] = await Promise.all(['express-session', 'helmet'].map(load));
  const { rateLimit } = await import('express-rate-limit');
  const scriptSrc = [(_, { locals }) => `'nonce-${locals.nonce}'`];
  app.use((_request, { locals }, next) => {
    locals.nonce = randomUUID();
    next();
  });
  app.use(
    '/api/page',
    helmet({ contentSecurityPolicy: { reportOnly, directives: { scriptSrc } } }),
  );
  app.use('/api/search', rateLimit({ limit: SEARCHES_MAX, windowMs: HOUR_MS }));
  app.use(session({ secret, resave: false, saveUninitialized, cookie: { maxAge: HOUR_MS } }));
}

function authenticate(request, _response, next) {
  request.user = userOf(request.headers, request.session);
  next();
}

const respondInExpress = (request) =>
  respond(request, request.session, request.user, request.res.locals.nonce);

const FASTIFY_HOOKS = ['onRequest', 'preParsing', 'preValidation', 'preHandler', 'onSend'];
/** Each of these routes has one guard, which is a kind of hook that is added in one way. */
const fastifyGuards = ['plugin', 'route', 'onRoute'].flatMap((way) =>
  FASTIFY_HOOKS.map((hook) => `${way}-${hook}`),
);

async function hono(name, scope) {
  const { Hono } = await import(name);
  const { getCookie, setCookie } = await import(`${name}/cookie`);
  const sessions = new Map();
  const api = new Hono().all('*', (context) => {
    const { method, path: url } = context.req;
    const request = { method, url, headers: context.req.header() };
    if (lacksKey(request)) return context.text('no key', 403);
    const id = getCookie(context, 'sid') ?? randomUUID();
    const session = sessions.get(id) ?? {};
    if (method === 'POST') setCookie(context, 'sid', id);
    sessions.set(id, session);
    return context.json(respond(request, session, userOf(request.headers, session)));
  });
  const app = new Hono().use((await import(`${name}/secure-headers`)).secureHeaders());
  app.use((await import(`${name}/etag`)).etag());
  addCache('Hono', { app, api, ...scope });
  if (!scope.cashe) app.route('/', api);
  return (await import('@hono/node-server')).getRequestListener(app.fetch);
}

export const shops = {
  express: {
    orders: ['saveUninitialized', 'reportOnly', 'authenticatesFirst'],
    async start(scope, order) {
      const app = (await load('express'))();
      await addExpressPlugins(app, order);
      if (order.authenticatesFirst) app.use(authenticate);
      addCache('Express', { app, ...scope });
      return app.use(authenticate, (request, response) =>
        lacksKey(request) ? response.sendStatus(403) : response.json(respondInExpress(request)),
      );
    },
  },

  nest: {
    orders: ['saveUninitialized'],
    async start(scope, order) {
      const { All, Controller, Module, Req } = await import('@nestjs/common');
      const { NestFactory } = await import('@nestjs/core');
      class Shop {
        respond(request) {
          return respondInExpress(request);
        }
      }
      const { prototype } = Shop;
      Req()(prototype, 'respond', 0);
      All('*path')(prototype, 'respond', Object.getOwnPropertyDescriptor(prototype, 'respond'));
      Controller()(Shop);
      class Root {}
      Module({ controllers: [Shop] })(Root);
      const app = await NestFactory.create(Root, { logger: false });
      await addExpressPlugins(app, order);
      addCache('Express and NestJS', { app, ...scope });
      // biome-ignore lint/correctness/useHookAtTopLevel: it is not a hook of React.
      app.useGlobalGuards({
        canActivate(context) {
          const request = context.switchToHttp().getRequest();
          request.user = userOf(request.headers, request.session);
          return !lacksKey(request);
        },
      });
      return (await app.init()).getHttpAdapter().getInstance();
    },
  },

  koa: {
    orders: ['pluginsFirst'],
    async start(scope, { pluginsFirst }) {
      const app = new (await load('koa'))({ keys: [secret] });
      const addPlugins = async () => {
        app.use((await load('koa-session'))({}, app));
        app.use((context, next) => {
          context.state.user = userOf(context.headers, context.session);
          return next();
        });
      };
      if (pluginsFirst) await addPlugins();
      addCache('Koa', { app, ...scope });
      if (!pluginsFirst) await addPlugins();
      app.use((context) => {
        if (lacksKey(context)) context.status = 403;
        else context.body = respond(context, context.session, context.state.user);
      });
      return app.callback();
    },
  },

  fastify: {
    orders: ['pluginsFirst', 'awaits', 'routesInPlugin'],
    routes: ['early/own', 'early/shared', ...fastifyGuards],
    async start(scope, { pluginsFirst, awaits, routesInPlugin }) {
      const app = (await load('fastify'))();
      const names = ['cookie', 'session', 'rate-limit', 'helmet', 'etag'];
      const [cookie, session, limit, helmet, etag] = await Promise.all(
        names.map((name) => load(`@fastify/${name}`)),
      );
      async function register(plugin, options) {
        const registered = app.register(plugin, options);
        if (awaits) await registered;
      }
      async function addPlugins() {
        await register(cookie);
        await register(session, {
          secret,
          saveUninitialized: false,
          rolling: !awaits,
          cookie: { secure: false },
        });
        await register(limit, { global: false, hook: 'preHandler' });
        await register(helmet);
        await register(etag);
        app.addHook('preHandler', async (request) => {
          request.user = userOf(request.headers, request.session);
        });
      }
      const handler = async (request) => respond(request, request.session ?? {}, request.user);
      // These come before the cache, and depend on a header that it does not know.
      await register(async (early) => early.get('/api/early/own', handler));
      const shared = async (root) => root.get('/api/early/shared', handler);
      await register(Object.assign(shared, { [Symbol.for('skip-override')]: true }));

      if (pluginsFirst) await addPlugins();
      addCache('Fastify', { app, ...scope });
      if (!pluginsFirst) await addPlugins();

      const addRoutes = async (to) => {
        const rateLimit = { max: SEARCHES_MAX, timeWindow: HOUR_MS };
        to.get('/api/search', { config: { rateLimit } }, handler);
        to.all('/*', (request, reply) =>
          lacksKey(request) ? reply.code(403).send() : handler(request),
        );
      };
      await (routesInPlugin ? register(addRoutes) : addRoutes(app));
      for (const name of fastifyGuards) {
        const [way, hook] = name.split('-');
        const guard = async ({ headers }, reply) => {
          if (!headers['x-staff'] && reply.statusCode < 400) throw new Error('only for staff');
        };
        await register(async (admin) => {
          if (way === 'plugin') admin.addHook(hook, guard);
          admin.addHook('onRoute', (route) => {
            if (way === 'onRoute') route[hook] = [route[hook] ?? [], guard].flat();
          });
          admin.get(`/api/${name}`, way === 'route' ? { [hook]: guard } : {}, handler);
        });
      }
      await app.ready();
      return app.routing;
    },
  },

  hono: { orders: [], start: (scope) => hono('hono', scope) },
  hono4: { orders: [], start: (scope) => hono('hono4', scope) },
};
