// Each route takes a seeded input, such as a header, the address or the session, and uses it in its
// handler, in a guard after the cache, or in middleware before the cache. Visitors who differ in
// one input must see the same with and without the cache. So must those whose input reaches the
// handler in one of the ways of carriers.js. The argument is the seed.
import { deepStrictEqual, ok } from 'node:assert';
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { connect } from '@cashe/client';
import { onHolders, others } from './carriers.js';
import { pickerOf } from './compare.js';
import { inputApps } from './input-apps.js';

const [seed] = process.argv.slice(2);
const pick = pickerOf(seed);
const word = () => Array.from({ length: 5 }, () => pick([...'abcdefghijklmnop'])).join('');
const USUAL_HEADERS = [
  ...['authorization', 'x-access-token', 'x-forwarded-user', 'accept', 'accept-language', 'origin'],
  ...['user-agent', 'referer', 'sec-fetch-site', 'sec-ch-ua-mobile', 'x-real-ip', 'cf-ipcountry'],
  ...['x-forwarded-for', 'x-request-id', 'traceparent', 'dnt', 'via'],
];
const PLACES = ['handler', 'guard', 'earlier'];
const sessions = { a: { cart: 'a' }, b: { cart: 'b' } };

/** `read` gets what a framework shows of the request, and `change` makes the next visitor. */
function headerInput(name) {
  return {
    name,
    read: (view) => view.header(name),
    change: ({ headers }) => Object.assign(headers, { [name]: pick(['', 'a', 'b']) }),
  };
}

const addressInput = {
  name: 'address',
  read: (view) => ({ '127.0.0.1': 'a', '127.0.0.2': 'b' })[view.address()],
  change: (visitor) => Object.assign(visitor, { localAddress: `127.0.0.${pick([1, 2, 3])}` }),
};

const sessionInput = {
  name: 'session',
  read: (view) => view.session().cart,
  change({ headers }) {
    if (pick([true, false])) headers.cookie = pick(['', 'sid=a', 'sid=a', 'sid=b']);
    else sessions.a.cart = pick(['a', 'b']);
  },
};

const routes = PLACES.flatMap((place) => {
  const names = [word(), `x-${word()}`, pick(USUAL_HEADERS), pick(USUAL_HEADERS), 'user-agent'];
  return [...names.map(headerInput), addressInput, sessionInput].map((input) => ({ place, input }));
});

const carried = [
  ...[0, 1, 2, 3].flatMap((holder) => Object.entries(onHolders).map((entry) => [...entry, holder])),
  ...Object.entries(others).map((entry) => [...entry, pick([0, 1])]),
].map(([name, carrier, holder]) => {
  const source = carrier.input ?? pick(['address', 'user-agent', 'x-forwarded-for']);
  return {
    name,
    carrier,
    holder,
    input: source === 'address' ? addressInput : headerInput(source),
  };
});
const carriedIn = (view) => carried[view.path().slice(1) - routes.length];

function valueIn(place, view) {
  const route = routes[view.path().slice(1)];
  return route?.place === place ? route.input.read(view) || undefined : undefined;
}

const logicOf = (cashe) => ({
  sessionOf: (cookie) => ({ ...sessions[cookie?.slice('sid='.length)] }),
  earlier(view) {
    const { carrier, holder, input } = carriedIn(view) ?? {};
    carrier?.put(view.holders()[holder], input.read(view), view);
    return valueIn('earlier', view);
  },
  rejects: (view) => valueIn('guard', view) === 'b',
  handle(view) {
    cashe?.dependOn('shop');
    const { carrier, holder } = carriedIn(view) ?? {};
    if (carrier) return { value: carrier.take(view.holders()[holder], view) };
    return { value: view.derived() ?? valueIn('handler', view) ?? null };
  },
});

let caches = 0;
async function open(start, { cashe, options: given }) {
  const options = { ...given, name: `inputs-${caches++}`, paths: ['/*'] };
  const server = createServer(await start({ cashe, options }, logicOf(cashe)));
  server.keepAliveTimeout = 0;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return async ({ headers: all, ...visitor }) => {
    const headers = Object.fromEntries(Object.entries(all).filter(([, value]) => value));
    const target = { host: '127.0.0.1', port: server.address().port };
    const [response] = await once(get({ ...visitor, ...target, headers }), 'response');
    const seen = `${response.statusCode} ${await text(response)}`;
    return { seen, status: response.headers['cache-status'] };
  };
}

/** Returns a description of each route that has leaked, or has had no hit that it should have. */
async function faultsOfCarriers(cached) {
  const faults = [];
  for (const [at, { name, carrier, holder, input }] of carried.entries()) {
    const statuses = [];
    for (const value of 'aaaabba') {
      const localAddress = value === 'a' ? '127.0.0.1' : '127.0.0.2';
      const own = input === addressInput ? { localAddress } : { headers: { [input.name]: value } };
      const { seen, status } = await cached({
        path: `/${routes.length + at}`,
        headers: {},
        ...own,
      });
      if (![value, localAddress].some((one) => seen === `200 {"value":"${one}"}`))
        faults.push(`${name} on ${holder}: ${value} saw ${seen}`);
      statuses.push(status);
    }
    if (carrier.hasHits && !statuses.includes('Cashe; hit'))
      faults.push(`${name} on ${holder}: ${statuses[0]}`);
  }
  return faults;
}

const cashe = await connect(process.env.CASHE_URL, { timeoutMs: 100_000 });
const hits = {};
for (const [framework, start] of Object.entries(inputApps)) {
  const plain = await open(start, {});
  const withHits = new Set();
  for (const options of [{}, { audience: () => 'everybody' }]) {
    const cached = await open(start, { cashe, options });
    for (const [at, { place, input }] of routes.entries()) {
      const visitor = { path: `/${at}`, headers: {} };
      for (let step = 0; step < 10; step++) {
        input.change(visitor);
        const [expected, { seen, status }] = await Promise.all([plain(visitor), cached(visitor)]);
        const context = { seed, framework, options, place, input: input.name, visitor, status };
        deepStrictEqual({ context, seen }, { context, seen: expected.seen });
        if (status === 'Cashe; hit') withHits.add(input.name);
        hits[framework] = (hits[framework] ?? 0) + (status === 'Cashe; hit');
      }
    }
  }
  const faults = await faultsOfCarriers(await open(start, { cashe, options: {} }));
  deepStrictEqual({ seed, framework, faults }, { seed, framework, faults: [] });
  for (const name of ['address', 'session', 'user-agent'])
    ok(withHits.has(name), `${framework} had no hit on a route that uses the ${name}`);
}
process.stdout.write(JSON.stringify(hits), () => process.exit());
