// Seeded, concurrent visitors and writers use two cached instances. Each response must show a
// version of its row that was current during the request, and equal an uncached instance's response
// for that version. The arguments are the framework and the seed.
import { deepStrictEqual, ok } from 'node:assert';
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { connect } from '@cashe/client';
import { pickerOf } from './compare.js';
import { apps } from './http-apps.js';

const [framework, seed] = process.argv.slice(2);
const pick = pickerOf(seed);
const rows = [0, 1].map(() => ({ version: 0, invalidated: 0 }));
const users = { ann: 'staff', bob: 'staff', cy: 'guest', di: undefined };
const audienceOf = (user) => (user ? users[user] : 'public');

async function* slowly(text) {
  for (const part of [text, text]) {
    await setImmediate();
    await setImmediate();
    yield Buffer.from(part);
  }
}

/** `text` is the same for a whole audience, but `own` belongs to one request. */
const shared = {
  json: ({ text }) => ({ body: { text } }),
  text: ({ text }) => ({ body: text.repeat(40), headers: { 'content-type': 'text/html' } }),
  bytes: ({ text }) => ({ body: Buffer.from(`\xff\n${text}`, 'latin1') }),
  empty: ({ text }) => ({ status: 204, body: null, headers: { 'x-text': encodeURI(text) } }),
  moved: ({ text }) => ({ status: 301, body: text, headers: { location: '/json' } }),
  varying: ({ text, language }) => ({
    body: text + language,
    headers: { vary: 'Accept-Language' },
  }),
};
const withHeader =
  (name, value) =>
  ({ own }) => ({ body: own, headers: { [name]: value ?? own } });
const routes = {
  ...shared,
  cookie: withHeader('set-cookie'),
  private: withHeader('cache-control', 'max-age=60, Private'),
  noStore: withHeader('cache-control', 'no-store'),
  noCache: withHeader('cache-control', 'no-cache'),
  expired: withHeader('cache-control', 'max-age=60, s-maxage=0'),
  varyAll: withHeader('vary', '*'),
  nonce: withHeader('content-security-policy', "script-src 'nonce-a'"),
  session: ({ own }) => ({ body: own, session: own }),
  partial: ({ own }) => ({ status: 206, body: own }),
  missing: ({ own }) => ({ status: 404, body: own }),
  large: ({ own }) => ({ body: own.repeat(2_000) }),
  stream: ({ own }) => ({ body: Readable.from(slowly(own)) }),
  changing: (given) => routes[given.version % 2 ? 'cookie' : 'json'](given),
  declared({ own, cashe }) {
    cashe?.doNotCache();
    return { body: own };
  },
  failing: ({ own }) => Promise.reject(new Error(own)),
};

const handled = new Set();
async function start(cashe) {
  const select = (id) => {
    cashe?.dependOn(`row:${id}`);
    return rows[id].version;
  };
  const readers = [select, cashe?.cached(`${framework}-row`, select)];
  async function handle(url, headers) {
    const [route, id] = url.slice(1).split('?id=');
    const own = `visit=${headers['x-visit']}`;
    ok(!cashe || (!handled.has(own) && handled.add(own)), 'a handler ran twice');
    const version = cashe ? await readers[id](id) : Number(headers['x-version']);
    await setImmediate();
    const text = `é ${headers.host}${url} ${version} ${audienceOf(headers.authorization) ?? own}`;
    const language = route === 'varying' && headers['accept-language'];
    const made = await routes[route]({ text, own, version, language, cashe });
    return { status: 200, ...made, headers: { ...made.headers, 'x-version': `${version}` } };
  }
  function audience({ req, headers = req.header() }) {
    // A handler may read only those credentials that the audience has read.
    const [user] = ['authorization', 'x-visit'].map((name) => headers[name] ?? headers.get?.(name));
    return audienceOf(user);
  }
  const ignoreHeaders = ['authorization', 'x-visit', 'accept-language'];
  const options = {
    name: framework,
    paths: ['/*'],
    audience,
    ignoreHeaders,
    maxBodyBytes: 10_000,
  };
  const server = createServer(await apps[framework](handle, cashe, options));
  server.keepAliveTimeout = 0;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server.address().port;
}

async function send(port, request, more) {
  const given = Object.entries({ ...request.headers, ...more }).filter(([, value]) => value);
  const sent = get({ ...request, host: '127.0.0.1', port, headers: Object.fromEntries(given) });
  const [response] = await once(sent, 'response');
  const { etag, 'cache-status': cache, ...headers } = response.headers;
  for (const name of ['date', 'content-length', 'transfer-encoding']) delete headers[name];
  const bytes = await buffer(response);
  const body = headers['content-encoding'] && bytes.length > 0 ? gunzipSync(bytes) : bytes;
  return {
    etag,
    cache,
    seen: { status: response.statusCode, headers, body: body.toString('latin1') },
  };
}

const clients = await Promise.all(
  [0, 1].map(() => connect(process.env.CASHE_URL, { timeoutMs: 100_000 })),
);
const [plain, ...cached] = await Promise.all([undefined, ...clients].map(start));
const counts = { visits: 0, hits: 0, unmodified: 0 };
const routesWithHits = new Set();
/** The last response with an ETag for each path, whoever got it. */
const kept = new Map();
const mostly = (usual, ...others) => pick([usual, usual, usual, pick(others)]);
const withoutVisit = (body) => body.replace(/"visit":"\d+"/, '');

async function visit(route, id) {
  const path = `/${route}?id=${id}`;
  const headers = {
    host: mostly('a.test', 'b.test'),
    origin: mostly('', 'http://c.test', 'http://d.test'),
    authorization: mostly('', ...Object.keys(users)),
    'accept-language': route === 'varying' ? pick(['', 'de', 'fr']) : mostly('', 'de'),
    'accept-encoding': pick(['identity', 'gzip']),
    'x-visit': `${++counts.visits}`,
  };
  const request = { path, headers, method: mostly('GET', 'GET', 'HEAD') };
  const held = mostly(undefined, kept.get(path));
  const { invalidated } = rows[id];
  const { cache, etag, seen } = await send(pick(cached), request, { 'if-none-match': held?.etag });
  const version = seen.headers['x-version'];
  const context = { seed, request, cache };
  ok(!(version < invalidated), `stale: ${JSON.stringify(context)}`);
  if (seen.status === 304) request.method = 'GET';
  const { seen: expected } = await send(plain, request, { 'x-version': version });
  if (seen.status === 304) {
    counts.unmodified++;
    deepStrictEqual(withoutVisit(held.body), withoutVisit(expected.body));
    deepStrictEqual(seen.headers['x-ticket'], headers['x-visit']);
  } else {
    deepStrictEqual({ context, ...seen }, { context, ...expected });
    if (etag && request.method === 'GET') kept.set(path, { etag, body: seen.body });
  }
  if (cache !== 'Cashe; hit') return;
  counts.hits++;
  routesWithHits.add(route);
}

async function write(id, turns, cashe) {
  for (let turn = 0; turn < turns; turn++) await setImmediate();
  const version = ++rows[id].version;
  await cashe.invalidateTag(`row:${id}`);
  rows[id].invalidated = version;
}

for (const route in routes) {
  for (let round = 0; round < (route in shared || route === 'changing' ? 16 : 2); round++) {
    const id = (round >> 2) % 2;
    const visits = Array.from({ length: 8 }, () => visit(route, id));
    await Promise.all([
      ...visits,
      round % 4 === 2 && write(id, pick([0, 2, 5, 20]), pick(clients)),
    ]);
  }
}
deepStrictEqual(
  Object.keys(shared).filter((route) => !routesWithHits.has(route)),
  [],
);
ok(counts.unmodified > 0, 'no 304');
process.stdout.write(JSON.stringify(counts), () => process.exit());
