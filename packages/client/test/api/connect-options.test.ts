// How connect turns its arguments and CASHE_URL into endpoints, TLS and a token.
import { describe, expect, it } from '@jest/globals';
import { connectOptionsOf, coreOptionsOf } from '../../src/api/connect-options.js';

describe('a connection URL', () => {
  it.each([
    ['cashe://a:3000,b:3001', { endpoints: ['a:3000', 'b:3001'], tls: false, token: undefined }],
    ['localhost:3000', { endpoints: ['localhost:3000'], tls: false, token: undefined }],
    ['redis:1, [::1]:2,:3', { endpoints: ['redis:1', '[::1]:2', 'localhost:3'] }],
    ['cashes://a/', { endpoints: ['a:3000'], tls: true }],
    [' CASHE://[::1], [::2]:1\n', { endpoints: ['[::1]:3000', '[::2]:1'] }],
    ['cashe://secret@a', { token: 'secret' }],
    ['cashe://:se%2Fcret%3D@a', { token: 'se/cret=' }],
    ['cashe://app:se/cret@a', { endpoints: ['a:3000'], token: 'se/cret' }],
    [new URL('cashes://a:1'), { endpoints: ['a:1'], tls: true }],
  ])('%s', (url, expected) => {
    expect(connectOptionsOf(url, undefined, 'cashe://ignored')).toMatchObject(expected);
  });

  it('is combined with options, which take precedence', () => {
    const options = { tls: { ca: 'ca.crt' }, token: 'mine', timeoutMs: 7 };
    for (const url of ['cashes://other@a', 'cashe://a']) {
      expect(connectOptionsOf(url, options, undefined)).toMatchObject(options);
    }
  });

  it.each([
    ['redis://app:secret@a:1', /is a Redis URL/],
    ['http://app:secret@a:1', /is not a Cashe URL/],
    ['app:secret@a:3000', /expected cashe:\/\/host:port/],
    ['a:1,secret', /expected cashe:\/\/host:port/],
    ['', /is not a Cashe URL/],
    ['cashe://', /invalid host or port at position 1/],
    ['cashe://a,app:secret', /invalid host or port at position 2/],
    ['cashe://a:70000', /invalid host or port/],
    ['cashe://a/0', /has a path or parameters/],
    ['cashe://a?token=secret', /has a path or parameters/],
    ['cashes://@a', /has an empty token/],
    ['cashes://:@a', /has an empty token/],
    ['cashes://secret:@a', /has an empty token/],
    ['cashe://secret%@a', /invalid percent-encoding/],
  ])('%j is rejected without being shown', (url, message) => {
    const parse = () => connectOptionsOf(url, undefined, undefined);
    expect(parse).toThrow(message);
    expect(parse).not.toThrow(/secret/);
  });

  it('is rejected when options contradict it', () => {
    expect(() => connectOptionsOf('cashes://a', { tls: false }, '')).toThrow(/asks for TLS/);
    expect(() => connectOptionsOf('cashe://a', { endpoints: ['b:1'] }, '')).toThrow(/not both/);
  });
});

describe('without an address', () => {
  it.each([undefined, {}, { lazy: true }])('%j uses the defaults', (options) => {
    expect(connectOptionsOf(options, undefined, 'cashe://a:1').endpoints).toEqual(['a:1']);
    for (const unset of [undefined, '']) {
      expect(connectOptionsOf(options, undefined, unset).endpoints).toEqual(['localhost:3000']);
    }
  });

  it('keeps the options that follow an undefined URL', () => {
    expect(connectOptionsOf(undefined, { lazy: true }, undefined).lazy).toBe(true);
  });

  it('names CASHE_URL when it is malformed, but only if it is needed', () => {
    expect(() => connectOptionsOf(undefined, undefined, 'x')).toThrow(/CASHE_URL is not a Cashe/);
    expect(connectOptionsOf({ endpoints: ['a:1'] }, undefined, 'x').endpoints).toEqual(['a:1']);
  });

  it.each([{ host: undefined }, { url: undefined }, { endpoints: undefined }])(
    '%j does not fall back to another cluster',
    (options) => {
      expect(() => connectOptionsOf(options, undefined, undefined)).toThrow(/needs endpoints/);
    },
  );
});

it('normalizes values that come from an environment', () => {
  const config = {
    endpoints: new Set(['a:1']),
    timeoutMs: '9000',
    connectTimeoutMs: Number.POSITIVE_INFINITY,
    waitingOpsMax: '50',
    token: null,
    tls: { ca: 'ca.crt' },
    tuning: { linksMax: undefined, sweepMs: 5 },
  };
  const options = connectOptionsOf(config, undefined, undefined);
  expect(options).toEqual({
    endpoints: ['a:1'],
    timeoutMs: 9000,
    connectTimeoutMs: 2 ** 31 - 1,
    waitingOpsMax: 50,
    tls: { ca: 'ca.crt' },
    tuning: { sweepMs: 5 },
  });
  expect(coreOptionsOf(options, []).linksMax).toBe(16);
});

it.each([
  [{ ttl: 5 }, 'cache.default_ttl_ms'],
  [{ ttlMs: 5 }, 'ttlMs to a write or a namespace'],
  [{ defaultTtlSeconds: 5 }, 'ttlMs to a write or a namespace'],
  [{ maxBytes: 5 }, 'cache.max_bytes'],
  [{ namespace: 'app' }, 'cashe.namespace(name)'],
  [{ near: true }, 'a namespace with near'],
  [{ consistency: 'stale' }, 'each read'],
  [{ ca: 'ca.crt' }, 'tls: {'],
  [{ key: 'client.key' }, 'inside tls'],
  [{ tls: { pfx: 'client.p12' } }, 'did you mean cert?'],
  [{ tls: { rejectUnauthorized: false } }, 'it takes ca, cert'],
  [{ token: { file: 'token.txt', encoding: 'hex' } }, 'it takes file'],
  [{ readFrom: { zone: 'a', fallback: false } }, 'it takes zone'],
  [{ host: 'a' }, 'did you mean endpoints?'],
  [{ db: 0 }, 'commands.with({ database })'],
  [{ keyPrefix: 'app:' }, 'cashe.namespace(name)'],
  [{ password: 'secret' }, 'did you mean token?'],
  [{ lazyConnect: true, lazy: true }, 'did you mean lazy?'],
])('rejects %j, and names %s', (given, instead) => {
  expect(() => connectOptionsOf('cashe://a:1', given, undefined)).toThrow(instead);
});

it('rejects a second object of options', () => {
  const connect = () => connectOptionsOf({ endpoints: ['a:1'] }, { tls: true }, undefined);
  expect(connect).toThrow('one object with all options');
});
