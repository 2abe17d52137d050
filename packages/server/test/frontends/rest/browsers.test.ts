// What browsers and HTTP caches need from the REST and metrics ports.
import { request } from 'node:http';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { BrowserGuard } from '../../../src/frontends/rest/browser-guard.js';
import type { RunningNode } from '../../../src/index.js';
import { RestFixture } from './support/rest-fixture.js';
import { RestNodes, requestUrl, sendRequest } from './support/rest-nodes.js';

/** fetch does not let a caller set Host. */
function statusOf(address, method, path, headers) {
  return new Promise((resolve, reject) => {
    request(`http://${address}${path}`, { method, headers, agent: false }, (response) => {
      resolve(response.resume().statusCode);
    })
      .on('error', reject)
      .end();
  });
}

const crossSite = { origin: 'https://other.example', 'sec-fetch-site': 'cross-site' };
/** All that is left of a browser's headers after a page has changed what it can. */
const page = { 'accept-language': '*', 'user-agent': 'node' };

describe('a node on loopback', () => {
  const nodes = new RestNodes();
  let node: RunningNode;
  beforeAll(async () => {
    node = await nodes.one({
      compat: true,
      metrics: '127.0.0.1:0',
      allowedHosts: ['Cache.Example'],
      trustedOrigins: ['https://App.example:443/'],
    });
    await sendRequest(node, 'PUT', '/v1/keys/k', { body: '1' });
  });
  afterAll(() => nodes.stopAll());

  it.each([
    ['NoEviction', 'noeviction'],
    ['ALLKEYS-LRU', 'lru'],
  ])('takes the setting %s as %s', async (eviction, stored) => {
    const init = {
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ eviction }),
    };
    const { json } = await sendRequest(node, 'PATCH', '/v1/cluster/settings', init);
    expect(json).toMatchObject({ settings: { eviction: stored } });
  });

  it("ignores a proxy's login, but neither a wrong token nor another site", async () => {
    const get = (headers) => statusOf(node.restAddress, 'GET', '/v1/keys/k', headers);
    expect(await get({ authorization: 'Basic YTpi' })).toBe(200);
    expect(await get({ authorization: 'Basic YTpi', ...crossSite })).toBe(403);
    expect(await get({ authorization: 'Bearer YTpi' })).toBe(401);
    expect(await get({ authorization: 'YTpi' })).toBe(401);
  });

  it('rejects a cross-site request to every route that changes state', async () => {
    const { paths } = (await sendRequest(node, 'GET', '/v1/openapi.json')).json;
    const documented = Object.entries(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => [method.toUpperCase(), path.replace(/{\w+}/g, 'k')]),
    );
    const compat = [
      '/api/v1/key/k/2',
      '/api/v1/node',
      '/store',
      '/join',
      '/leave',
      '/stepdown',
      '/put',
    ];
    const routes = [...documented, ...compat.map((path) => ['POST', path])];
    expect(routes.length).toBeGreaterThan(30);
    for (const [method, path] of routes) {
      const status = await statusOf(node.restAddress, method, path, crossSite);
      expect([method, path, status]).toEqual([method, path, 403]);
    }
    expect((await sendRequest(node, 'GET', '/v1/keys/k')).text).toBe('1');
  });

  it('checks the Host header only where a page could gain something', async () => {
    const status = (path, headers, address = node.restAddress) =>
      statusOf(address, 'GET', path, { host: 'other.example', ...headers });
    expect(await status('/v1/keys/k', page)).toBe(403);
    expect(await status('/v1/keys/k?/metrics', page)).toBe(403);
    expect(await status('/v1/keys/k', { ...page, authorization: 'Bearer guessed' })).toBe(401);
    expect(await status('/v1/keys/k', { ...page, host: 'cache.example:443' })).toBe(200);
    expect(await status('/v1/keys/k', { 'user-agent': 'curl/8' })).toBe(200);
    for (const path of ['/metrics', '/readyz?verbose', '/livez']) {
      expect(await status(path, page, node.metricsAddress)).toBe(200);
    }
  });

  it('serves a trusted origin', async () => {
    const headers = { ...crossSite, origin: 'https://app.example' };
    expect(await statusOf(node.restAddress, 'POST', '/v1/keys/n/increment', headers)).toBe(200);
  });

  it.each([
    '/v1/keys',
    '/v1/count',
    '/v1/keys/k/ttl',
    '/v1/keys/missing',
    '/v1/cluster',
    '/v1/cluster/members',
    '/v1/cluster/settings',
    '/v1/cluster/access',
    '/api/v1/key/k',
    '/store/k',
    '/get/k',
    '/health',
  ])('forbids caching the response of %s', async (path) => {
    expect((await sendRequest(node, 'GET', path)).headers.get('cache-control')).toBe('no-store');
  });
});

describe('BrowserGuard', () => {
  const serves = (isLocalOnly, method, headers, allowedHosts = []) => {
    const guard = new BrowserGuard({ isLocalOnly, allowedHosts, trustedOrigins: [] });
    return (
      guard.rejection({ method, headers: { host: 'localhost:8080', ...headers } }) === undefined
    );
  };
  const link = { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' };

  // Columns: method, headers, whether a loopback-only node serves it, and whether a node with TLS
  // or --insecure does.
  it.each([
    ['POST', {}, true, true],
    ['POST', { ...page, host: '[::1]:8080' }, true, true],
    ['POST', { ...page, host: 'app.LOCALHOST' }, true, true],
    ['POST', { ...page, host: 'upstream' }, true, true],
    ['GET', { ...page, host: 'host.docker.internal:8080' }, true, true],
    ['GET', { ...page, host: 'localhost.other.example' }, false, true],
    ['GET', { ...page, host: '127.0.0.1.other.example:8080' }, false, true],
    ['POST', { host: 'other.example', origin: 'http://other.example' }, false, true],
    ['GET', { host: 'other.example', 'user-agent': 'Mozilla/5.0' }, false, true],
    ['POST', { host: 'other.example' }, true, true],
    ['GET', { ...page, host: 'other.example', 'sec-fetch-mode': 'cors' }, true, true],
    ['GET', { ...page, host: 'other.example', authorization: 'Bearer t' }, true, true],
    ['POST', { origin: 'http://localhost:8080' }, true, true],
    ['POST', { origin: 'http://localhost:5173' }, false, false],
    ['POST', { origin: 'http://localhost:5173', 'sec-fetch-site': 'same-site' }, false, false],
    ['POST', { origin: 'null' }, false, false],
    ['POST', { origin: 'file:///' }, false, false],
    ['POST', { origin: 'https://app.example', 'sec-fetch-site': 'same-origin' }, true, true],
    ['POST', { origin: 'http://app.example', 'x-forwarded-host': 'app.example' }, true, true],
    ['POST', { ...crossSite, authorization: 'Bearer t' }, true, true],
    ['POST', { ...crossSite, authorization: 'Basic dA==' }, false, false],
    ['POST', link, false, false],
    ['GET', link, true, true],
    ['GET', { ...link, 'sec-fetch-dest': 'object' }, false, false],
    ['GET', { ...link, 'sec-fetch-mode': 'no-cors' }, false, false],
    ['GET', { ...crossSite, 'sec-fetch-mode': 'cors' }, false, true],
  ])('%s with %j: %s, %s', (method, headers, local, open) => {
    expect([serves(true, method, headers), serves(false, method, headers)]).toEqual([local, open]);
  });

  it('checks Host on an open node once allowed hosts are set', () => {
    expect(serves(false, 'GET', { ...page, host: 'other.example' }, ['cache.example'])).toBe(false);
    expect(serves(false, 'GET', { ...page, host: 'cache.example' }, ['cache.example'])).toBe(true);
  });
});

describe('an EventSource', () => {
  let rest: RestFixture;
  afterEach(() => rest.stop());
  const headers = { accept: 'text/event-stream', 'last-event-id': '0.42.1' };

  it.each(['UNAVAILABLE', 'RESOURCE_EXHAUSTED'])('is made to reconnect after %s', async (code) => {
    rest = new RestFixture();
    await rest.start();
    rest.principal = { code, outcome: 'notCommitted', message: 'no leader\ndata: forged' };
    const reply = await requestUrl(rest.url('/v1/watch'), 'GET', { headers });
    expect([reply.status, reply.headers.get('content-type')]).toEqual([200, 'text/event-stream']);
    expect(reply.text).toMatch(new RegExp(`^: .*${code}.*\nretry: 1000\nid: 0.42.1\n\n$`));
    // A client that is not an EventSource gets an HTTP error status instead.
    expect([429, 503]).toContain((await requestUrl(rest.url('/v1/watch'), 'GET')).status);
  });

  it('is made to reconnect when the watch itself cannot start', async () => {
    rest = new RestFixture();
    await rest.start();
    rest.calls.hello = () => undefined;
    const reply = await requestUrl(rest.url('/v1/watch'), 'GET', {
      headers: { accept: headers.accept },
    });
    expect([reply.status, reply.text]).toEqual([200, expect.stringMatching(/\nretry: 1000\n\n$/)]);
  });

  it('gets the status of a permanent error', async () => {
    rest = new RestFixture();
    await rest.start();
    const reply = await requestUrl(rest.url('/v1/watch?key=a&prefix=b'), 'GET', { headers });
    expect([reply.status, reply.json]).toMatchObject([400, { code: 'INVALID_ARGUMENT' }]);
  });
});

describe('a node without --compat', () => {
  it('names the flag in the 404 for a route of a replaced system', async () => {
    const rest = new RestFixture();
    await rest.start();
    try {
      for (const path of ['/api/v1/key/k', '/store/k', '/health', '/get/k', '/put', '/getter']) {
        const { status, text } = await requestUrl(rest.url(path), 'GET');
        expect([path, status, text.includes('--compat')]).toEqual([path, 404, path !== '/getter']);
      }
    } finally {
      await rest.stop();
    }
  });
});
