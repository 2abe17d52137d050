// The rule: no option changes a guarantee of a unary call. Batched or sent on its own,
// it keeps its order, its result, its errors, its limits and its token renewal.
import { freePorts } from '@cashe/bench';
import { connect } from '@cashe/client';
import { CasheGrpcError, connectGrpc } from '@cashe/client/grpc';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { tokenSha256 } from '../../../src/frontends/shared/tokens.js';
import { everything, Place } from '../../support/access-node.js';
import { until } from '../../support/until.js';
import { FaultyRelay } from './support/faulty-relay.js';

const place = new Place();
const relay = new FaultyRelay();
const clients = [];
let secret = 'secret-0';
let runs = 0;

function policyWith(...secrets) {
  const policy = place.policies.of({ root: everything, app: everything });
  const own = secrets.map((one) => ({ name: 'app', sha256: tokenSha256(one) }));
  return { ...policy, tokens: [policy.tokens[0], ...own] };
}

beforeAll(async () => {
  await relay.serve();
  const [port] = await freePorts(1);
  relay.target = `127.0.0.1:${port}`;
  const addresses = { listen: relay.target, advertise: relay.address };
  await place.node({ ...addresses, access: policyWith(secret), groups: 2 });
});
afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
  await relay.serve();
});
afterAll(async () => {
  relay.refuse();
  await place.end();
});

async function open(options = {}) {
  const patient = { timeoutMs: 120_000, connectTimeoutMs: 120_000, closeTimeoutMs: 0 };
  const client = await connectGrpc(relay.address, { token: () => secret, ...patient, ...options });
  clients.push(client);
  return client;
}

const metadata = { 'x-request-id': '7' };
const forms = {
  plain: () => ({}),
  metadata: () => ({ metadata }),
  endpoint: () => ({ endpoint: relay.address }),
};
const bytes = (text) => Buffer.from(String(text));
const claim = (key) => ({ key: `${key}:lock`, owner: 'me', ttlMs: 600_000 });

/** Each call gets a key, the prefix of that key, and a number. */
const writes = {
  'kv.set': (key, prefix, n) => ({ key, value: bytes(n), tags: { names: [prefix] } }),
  'kv.increment': (key) => ({ key }),
  'kv.delete': (key) => ({ key }),
  'kv.setMany': (_, prefix, n) => ({
    entries: ['a', 'b'].map((name) => ({ key: prefix + name, value: bytes(n) })),
  }),
  'kv.deleteMany': (key, prefix) => ({ keys: [key, `${prefix}list`] }),
  'kv.transaction': (key, _, n) => ({
    ops: [{ kind: { $case: 'set', value: { key, value: bytes(n) } } }],
  }),
  'kv.execute': (key, _, n) => ({ args: ['APPEND', key, `${n}`] }),
  'kv.clear': (_, prefix) => ({ prefix }),
  'kv.invalidateTag': (_, prefix) => ({ tag: prefix }),
  'scripts.eval': (key) => ({ script: 'return redis.call("INCR", KEYS[1])', keys: [key] }),
  'lists.push': (_, prefix, n) => ({ key: `${prefix}list`, elements: [bytes(n)] }),
  'lists.pop': (_, prefix) => ({ keys: [`${prefix}list`] }),
};
const reads = {
  'kv.get': (key) => ({ key }),
  'kv.getMany': (_, prefix) => ({ keys: [`${prefix}a`, `${prefix}b`] }),
  'kv.count': (_, prefix) => ({ prefix }),
  'lists.range': (_, prefix) => ({ key: `${prefix}list` }),
};
/** These may take effect after later calls. */
const unordered = {
  'lists.pop': (_, prefix) => ({ keys: [`${prefix}list`], waitMs: 30 }),
  'locks.acquire': (key) => ({ claim: claim(key) }),
  'locks.getHolder': (key) => ({ key: claim(key).key }),
};

function call(client, name, request, options) {
  const [service, method] = name.split('.');
  return client[service][method](request, options);
}

/** Leaves out what differs between two runs of one program. */
const comparable = (promise) =>
  promise.then(
    (response) =>
      JSON.parse(JSON.stringify(response), (name, value) =>
        /^(revision|next|key)$/.test(name) ? undefined : value,
      ),
    (error) => {
      expect(error).toBeInstanceOf(CasheGrpcError);
      return `${error.code} ${error.reason} ${error.outcome} ${error.key?.replace(/^\d+:/, '')}`;
    },
  );

/** Ends a fault once it has made a call time out. */
async function recover(client) {
  await expect(client.kv.has({ key: 'k' }, { timeoutMs: 50 })).rejects.toThrow('DEADLINE_EXCEEDED');
  await relay.serve();
}

/** Each begins before a burst of calls, and the function that it returns runs during the burst. */
const faults = {
  none: () => () => undefined,
  'dropped connections': () => (_, burst) => Promise.race(burst).then(() => relay.reset()),
  'forgotten connections': () => {
    relay.forget();
    return () => undefined;
  },
  'an outage': () => {
    relay.refuse();
    return recover;
  },
  'a hung node': () => {
    relay.hang();
    return recover;
  },
  'a new token': async () => {
    const [old, { cluster }] = [secret, await open({ token: place.policies.secretOf('root') })];
    const install = async (policy) =>
      cluster.setAccess({ policy, expectedRevision: (await cluster.getAccess()).revision });
    await install(policyWith(old, `${old}+`));
    secret = `${old}+`;
    return () => install(policyWith(secret));
  },
};

const stepOf = (calls) =>
  fc.record({
    name: fc.constantFrom(...Object.keys(calls)),
    key: fc.constantFrom('a', 'b'),
    form: fc.constantFrom(...Object.keys(forms)),
  });
// A read may also see later writes, so the reads come last.
const programs = fc
  .tuple(
    fc.array(stepOf(writes), { minLength: 2, maxLength: 10 }),
    fc.array(stepOf(reads), { minLength: 4, maxLength: 6 }),
  )
  .map((parts) => parts.flat());
const unusedPrograms = fc.sample(programs, 100);

it.each([
  ['none', 25],
  ['dropped connections', 8],
  ['forgotten connections', 2],
  ['an outage', 4],
  ['a hung node', 6],
  ['a new token', 6],
])('gives a burst the results of awaited plain calls, with the fault %s', async (fault, count) => {
  const client = await open();
  for (const program of unusedPrograms.splice(0, count)) {
    const start = ({ name, key }, at, prefix, options) => {
      const request = (writes[name] ?? reads[name])(prefix + key, prefix, at + 1);
      return comparable(call(client, name, request, options));
    };
    const [slow, fast] = [`${++runs}:`, `${++runs}:`];
    const expected = [];
    for (const [at, step] of program.entries()) expected.push(await start(step, at, slow));
    await client.kv.has({ key: 'k' }, { metadata });
    const during = await faults[fault]();
    const burst = program.map((step, at) => start(step, at, fast, forms[step.form]()));
    const [results] = await Promise.all([Promise.all(burst), during(client, burst)]);
    expect({ program, results }).toEqual({ program, results: expected });
  }
});

/** Each returns a client whose calls fail, and the options with which they do. */
const failures = {
  'DEADLINE_EXCEEDED, in an outage': async () => {
    const client = await open();
    relay.refuse();
    for (const form of Object.values(forms)) {
      await until(async () => {
        const options = { ...form(), timeoutMs: 50 };
        const error = await client.kv.get({ key: 'k' }, options).catch((error) => error);
        return error.message.includes('ECONNREFUSED');
      }, 'an error that names the refused connection');
    }
    return [client, { timeoutMs: 50 }];
  },
  'UNAVAILABLE, with an open circuit breaker': async () => {
    relay.refuse();
    const client = await open({ breakAfterMs: 10, lazy: true });
    client.kv.get({ key: 'k' }, { metadata }).catch(() => undefined);
    await until(async () => {
      const error = await client.kv.get({ key: 'k' }, { timeoutMs: 5 }).catch((error) => error);
      return error.code === 'UNAVAILABLE';
    });
    return [client];
  },
  'RESOURCE_EXHAUSTED, with a full queue': async () => {
    relay.refuse();
    const client = await open({ waitingOpsMax: 1, lazy: true });
    client.kv.get({ key: 'k' }, { metadata }).catch(() => undefined);
    return [client, { timeoutMs: 50 }];
  },
  'UNAUTHENTICATED, with a wrong token': async () => [await open({ token: 'wrong', lazy: true })],
  'ABORTED, after an abort': async () => [await open(), { signal: AbortSignal.abort() }],
  'CLOSED, after close': async () => {
    const client = await open();
    await client.close();
    return [client];
  },
};

it.each(Object.keys(failures))('fails every form of a call with %s', async (title) => {
  const [client, options] = await failures[title]();
  const [code] = title.split(',');
  const reason = code === 'RESOURCE_EXHAUSTED' ? 'QUEUE_FULL' : code;
  const kinds = [writes, reads, unordered].flatMap((calls) => Object.entries(calls));
  for (const [name, requestOf] of kinds) {
    for (const [form, optionsOf] of Object.entries(forms)) {
      const given = { ...optionsOf(), ...options };
      const request = requestOf('k', 'p:', 1);
      const error = await comparable(call(client, name, request, given));
      const { key } = request.claim ?? request;
      expect([name, form, error]).toEqual([name, form, `${code} ${reason} notCommitted ${key}`]);
    }
  }
});

it.each(Object.keys(forms))('names the single key of a rejected %s call', async (form) => {
  const client = await open();
  await client.lists.push({ key: 'a list', elements: ['1'] });
  await client.locks.acquire({ claim: claim('held') });
  const rejected = [
    ['kv.get', { key: '' }, ''],
    ['kv.set', { key: 'k', value: '', ifAbsent: true, ifPresent: true }, 'k'],
    ['kv.increment', { key: 'a list' }, 'a list'],
    ['hashes.length', { key: 'a list' }, 'a list'],
    ['locks.acquire', { claim: { ...claim('held'), owner: 'other' } }, 'held:lock'],
    ['kv.getMany', { keys: ['k', ''] }, undefined],
    ['kv.execute', { args: ['INCR', 'a list'] }, undefined],
  ];
  for (const [name, request, key] of rejected) {
    const error = await call(client, name, request, forms[form]()).catch((error) => error);
    expect([name, error instanceof CasheGrpcError, error.key]).toEqual([name, true, key]);
  }
});

/** Each gets five keys of one shard that have values of 1 MB. */
const largeCalls = {
  'kv.getMany': (keys) => ({ keys }),
  'kv.setMany': (keys) => ({
    entries: keys.map((key) => ({ key, value: Buffer.alloc(1e6), returnPrevious: true })),
  }),
  'kv.deleteMany': (keys) => ({ entries: keys.map((key) => ({ key, returnPrevious: true })) }),
  'kv.transaction': (keys) => ({
    ops: keys.map((key) => ({ kind: { $case: 'set', value: { key, value: Buffer.alloc(1e6) } } })),
  }),
  'kv.execute': (keys) => ({ args: ['MGET', ...keys] }),
  'scripts.eval': (keys) => ({ script: 'return redis.call("MGET", unpack(KEYS))', keys }),
  'kv.scan': ([key]) => ({ prefix: key.slice(0, -1) }),
};

/** Replaces the values in a response with their sizes. */
function sizesIn(value) {
  if (typeof value === 'string' || Buffer.isBuffer(value)) return Math.round(value.length / 1e3);
  if (Object(value) !== value) return value === undefined ? value : typeof value;
  return Object.fromEntries(Object.entries(value).map(([name, own]) => [name, sizesIn(own)]));
}

it.each(Object.keys(largeCalls))('gives %s more than 4 MiB in both forms', async (name) => {
  const client = await open();
  const keys = [1, 2, 3, 4, 5].map((n) => `{large}:${n}`);
  const entries = keys.map((key) => ({ key, value: Buffer.alloc(1e6, 'a') }));
  const sizes = [];
  for (const options of [{}, { metadata }]) {
    await client.kv.setMany({ entries });
    sizes.push(sizesIn(await call(client, name, largeCalls[name](keys), options)));
  }
  expect(sizes[1]).toEqual(sizes[0]);
});

it('names the way out of the limits that only a call on its own has', async () => {
  const { kv } = await open();
  const advice = /A batched call has no such limit: pass metadata to connect/;
  const value = Buffer.alloc(2 ** 20);
  await kv.set({ key: 'mebibyte', value });
  const keys = Array(140).fill('mebibyte');
  const limit = (reason) => ({ reason, message: expect.stringMatching(advice) });
  const ofResponse = limit('RESPONSE_TOO_LARGE');
  await expect(kv.getMany({ keys }, { metadata })).rejects.toMatchObject(ofResponse);
  // The limit of a stock client, so that the test writes little.
  const small = { metadata: { 'cashe-large-responses': 'false' } };
  const entries = Array(6).fill({ key: 'mebibyte', value, returnPrevious: true });
  await expect(kv.setMany({ entries }, small)).rejects.toMatchObject(ofResponse);
  const many = Array(70).fill({ key: 'mebibyte', value });
  const queued = kv.setMany({ entries: many }, { metadata });
  await expect(queued).rejects.toMatchObject(limit('QUEUE_FULL'));
});

it.each(Object.keys(forms))('lets a later push end a %s pop that waits', async (form) => {
  const { lists } = await open();
  const popped = lists.pop({ keys: [form], waitMs: 60_000 }, forms[form]());
  await lists.push({ key: form, elements: [bytes('job')] }, { metadata });
  expect((await popped).elements.map(String)).toEqual(['job']);
});

it.each(Object.keys(forms))(
  'holds back later calls through all pages of a %s clear',
  async (form) => {
    const { kv } = await open();
    const keys = Array.from({ length: 5_000 }, (_, at) => `paged:${10_000 + at}`);
    for (let at = 0; at < keys.length; at += 1_000) {
      await kv.setMany({ entries: keys.slice(at, at + 1_000).map((key) => ({ key, value: '7' })) });
    }
    const cleared = kv.clear({ prefix: 'paged:' }, forms[form]());
    const counted = kv.increment({ key: keys.at(-1) });
    expect([(await cleared).removed, (await counted).count]).toEqual([5_000, 1]);
  },
);

it('finishes the calls that wait for their turn when the client closes', async () => {
  const { kv, close } = await open({ closeTimeoutMs: 120_000 });
  const options = [{}, { metadata }, { retry: false }, {}, { metadata }];
  const counts = Promise.all(options.map((one) => kv.increment({ key: 'closing' }, one)));
  await close();
  expect((await counts).map(({ count }) => count)).toEqual([1, 2, 3, 4, 5]);
});

it("sends a call with its own credentials, although the nodes reject the client's", async () => {
  const { kv } = await open({ token: 'wrong', lazy: true });
  await expect(kv.has({ key: 'k' })).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  const own = { metadata: { authorization: `Bearer ${secret}` } };
  expect(await kv.has({ key: 'k' }, own)).toEqual({ found: false });
});

it.each(Object.keys(forms))('queues a burst of 200 MiB of %s writes', async (form) => {
  relay.refuse();
  const { kv, close } = await open({ lazy: true });
  const request = { key: 'large', value: Buffer.alloc(2 ** 20) };
  const burst = Array.from({ length: 200 }, () => kv.set(request, forms[form]()).catch((e) => e));
  await close();
  expect(new Set((await Promise.all(burst)).map(({ code }) => code))).toEqual(new Set(['CLOSED']));
});

const readAll = "for _, key in ipairs(KEYS) do redis.call('GET', key) end";
it.each([
  ['notCommitted', 1, readAll],
  ['notCommitted', 8, readAll],
  ['unknown', 1, `${readAll} redis.call('INCR', KEYS[#KEYS])`],
  ['unknown', 8, `${readAll} redis.call('INCR', KEYS[#KEYS])`],
  ['unknown', 8, `${readAll} redis.call('PUBLISH', 'news', '1')`],
])(
  'reports a failed script as %s in every form, with %d keys: %s',
  async (outcome, count, code) => {
    const { scripts } = await open();
    const keys = Array.from({ length: count }, (_, at) => `failing:${at}`);
    const request = { script: `${code} error('no')`, keys };
    const repeated = { metadata: { 'idempotency-key': `${count} ${code}` } };
    for (const options of [{}, { metadata }, { retry: false }, repeated, repeated]) {
      const error = await scripts.eval(request, options).catch((thrown) => thrown);
      expect([options, error.code, error.outcome]).toEqual([options, 'INVALID_ARGUMENT', outcome]);
    }
  },
);

it.each([
  ['invalidateTag', { tag: 'leased' }, 'resolved'],
  ['clear', { prefix: 'leased' }, 'committed'],
])('lets later calls pass a lone %s that waits for a lease', async (name, request, outcome) => {
  const set = { key: 'leased:later', value: bytes(1), tags: { names: ['leased'] } };
  const hasPassed = async () => {
    const holder = await connect(relay.address, { token: () => secret, closeTimeoutMs: 0 });
    clients.push(holder);
    const row = holder.cached('leased', () => 1, { near: { lease: true }, version: 1 });
    for (let left = 20; left > 0; left--) await Promise.all([row(), holder.has('other')]);
    relay.forget();
    const { kv } = await open();
    let ended: string | undefined;
    const waiting = kv[name](request, { metadata }).then(
      () => (ended = 'resolved'),
      (error) => (ended = error.outcome),
    );
    await kv.set(set);
    const isWaiting = ended === undefined;
    relay.reset();
    await waiting;
    // A retry of the call would have removed the later key.
    expect((await kv.get({ key: set.key })).found).toBe(true);
    return isWaiting && ended === outcome;
  };
  // A slow machine can need longer for the write than a lease lasts.
  await until(hasPassed);
});

it.each([
  ['TRYAGAIN', 'UNAVAILABLE'],
  ['OOM', 'RESOURCE_EXHAUSTED'],
  ['NOPERM', 'PERMISSION_DENIED'],
  ['REPLYLOST', 'INVALID_ARGUMENT'],
])('reports a script that only returns %s as %s in every form', async (reply, code) => {
  const { scripts } = await open();
  const reason = reply === 'NOPERM' ? code : reply;
  const script = `${readAll} return redis.error_reply('${reply} sold out')`;
  for (const count of [1, 8]) {
    const keys = Array.from({ length: count }, (_, at) => `failing:${at}`);
    for (const options of [{}, { metadata }, { retry: false }]) {
      const error = await scripts.eval({ script, keys }, options).catch((thrown) => thrown);
      const seen = [options, error.code, error.reason, error.outcome];
      expect(seen).toEqual([options, code, reason, 'notCommitted']);
    }
  }
});
