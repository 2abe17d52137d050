// Every event on an HTTP connection ends in a defined way, in the standard error format and with an
// outcome. Uses raw connections to the REST server, with the rest of the node faked.

import type { Op } from '@cashe/codec';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { failed, outcomeOf, RestFixture } from './support/rest-fixture.js';
import { requestUrl } from './support/rest-nodes.js';

let rest: RestFixture;

beforeEach(() => {
  rest = new RestFixture();
});
afterEach(() => rest.stop());

const get = (path: string, headers = '') => `GET ${path} HTTP/1.1\r\nHost: x\r\n${headers}\r\n`;
const put = (path: string, body: string) =>
  `PUT ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
/** The parts of an error response that clients rely on. */
const errorOf = (response: string | undefined) => {
  const [head = '', body = ''] = (response ?? '').split('\r\n\r\n');
  const { code, details, message } = JSON.parse(body) as Record<string, unknown>;
  expect(typeof message === 'string' && typeof details === 'object').toBe(true);
  const outcome = /^cashe-outcome: (.*)$/im.exec(head)?.[1];
  return [Number(head.split(' ')[1]), code, outcome];
};
/** A promise that the test resolves by calling `open`. */
function gate(): { readonly passed: Promise<void>; open(): void } {
  let open = (): void => undefined;
  const passed = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { passed, open };
}

describe('a connection', () => {
  it('is kept alive and responds to pipelined requests in order', async () => {
    await rest.start();
    const raw = await rest.connect();
    raw.send(get('/v1/keys/a'));
    expect((await raw.responses(1))[0]).toMatch(/^HTTP\/1\.1 200 .*keep-alive.*\r\n\r\nvalue$/s);
    const first = gate();
    rest.run = async (ops) => {
      if (ops[0]?.key === 'slow') await first.passed;
      else first.open();
      return ops.map(outcomeOf);
    };
    raw.send(get('/v1/keys/slow') + put('/v1/keys/b', 'x') + get('/v1/keys/%FF'));
    const responses = (await raw.responses(4)).slice(1);
    expect(responses.map((response) => response.slice(9, 12))).toEqual(['200', '200', '400']);
    expect(responses[1]).toContain('{"revision":8}');
  });

  it('closes after the maximum number of requests', async () => {
    await rest.start({ requestsPerConnectionMax: 2 });
    const raw = await rest.connect();
    raw.send(get('/v1/keys/a'));
    expect((await raw.responses(1))[0]).toMatch(/connection: keep-alive/i);
    raw.send(get('/v1/keys/a'));
    expect((await raw.responses(2))[1]).toMatch(/connection: close/i);
    await raw.closed();
  });

  it('sends every pending response before it closes, even with pipelining', async () => {
    await rest.start({ requestsPerConnectionMax: 2 });
    const raw = await rest.connect();
    raw.send(get('/v1/keys/a') + get('/v1/keys/b') + get('/v1/keys/c'));
    const responses = await raw.responses(3);
    expect(responses.map((response) => /connection: close/i.test(response))).toEqual([
      false,
      false,
      true,
    ]);
    await raw.closed();
    expect(rest.ran).toHaveLength(3);
  });

  it('is limited in its number of pipelined requests', async () => {
    await rest.start({ pipelinedMax: 2 });
    const held = gate();
    rest.run = async (ops) => {
      await held.passed;
      return ops.map(outcomeOf);
    };
    const raw = await rest.connect();
    raw.send(get('/v1/keys/a').repeat(3));
    await until(() => rest.ran.length === 2);
    held.open();
    const responses = await raw.responses(3);
    expect(responses.map((response) => response.slice(9, 12))).toEqual(['200', '200', '429']);
  });

  it('is limited in unsent output, without delaying other clients', async () => {
    await rest.start({ outputBytesMax: 40 * 1024 * 1024 });
    const value = Buffer.alloc(8 * 1024 * 1024);
    rest.run = async ([op]) => {
      const outcome = outcomeOf(op as Op);
      return outcome.kind === 'read' ? [{ ...outcome, result: { ...outcome.result, value } }] : [];
    };
    const raws = await Promise.all(Array.from({ length: 10 }, () => rest.connect()));
    for (const raw of raws) {
      raw.socket.pause();
      raw.send(get('/v1/keys/a'));
    }
    await until(() => rest.ran.length === 10 && rest.dispatcher.openCount === 0);
    expect((await requestUrl(rest.url('/v1/keys/a'), 'GET')).status).toBe(429);
    for (const raw of raws) raw.socket.destroy();
    await until(async () => (await requestUrl(rest.url('/v1/keys/a'), 'GET')).status === 200);
  });

  it('closes with the first response after its maximum age', async () => {
    await rest.start({ connectionAgeMsMax: 0 });
    const raw = await rest.connect();
    raw.send(get('/v1/keys/a'));
    expect((await raw.responses(1))[0]).toMatch(/connection: close/i);
  });

  it('over the limit is rejected and logged', async () => {
    await rest.start({ connectionsMax: 1 });
    await rest.connect();
    await (await rest.connect()).closed();
    expect(rest.logged).toEqual(['a connection was refused']);
  });
});

describe('malformed input', () => {
  it.each([
    ['\x16\x03\x01\r\n\r\n', 400, 'INVALID_ARGUMENT'],
    ['GET / HTTP/1.1\r\n\r\n', 400, 'INVALID_ARGUMENT'],
    ['GET / HTTP/1.1\r\nHost: x\r\nContent-Length: x\r\n\r\n', 400, 'INVALID_ARGUMENT'],
    [get('/', `X: ${'x'.repeat(120_000)}\r\n`), 431, 'HEAD_TOO_LARGE'],
    [get(`/${'x'.repeat(120_000)}`), 431, 'HEAD_TOO_LARGE'],
    [get('/nowhere'), 404, 'UNKNOWN_ROUTE'],
    ['CONNECT x:1 HTTP/1.1\r\nHost: x\r\n\r\n', 501, 'UNIMPLEMENTED'],
    ['PROPFIND /v1/keys/a HTTP/1.1\r\nHost: x\r\n\r\n', 405, 'METHOD_NOT_ALLOWED'],
  ])('%.20j is %d %s', async (text, status, code) => {
    await rest.start();
    const raw = await rest.connect();
    raw.send(text);
    const [response] = await raw.responses(1);
    expect(errorOf(response)).toEqual([status, code, 'not_committed']);
  });

  it('does not suppress the response to the preceding request', async () => {
    await rest.start();
    const raw = await rest.connect();
    const responded = gate();
    rest.run = async (ops) => {
      await responded.passed;
      return ops.map(outcomeOf);
    };
    raw.send(`${put('/v1/keys/a', 'x')}no request\r\n\r\n`);
    responded.open();
    const [response] = await raw.responses(1);
    expect(response).toContain('{"revision":8}');
    await raw.closed();
    expect(await raw.responses(1)).toHaveLength(1);
  });

  it('an unknown Expect header is ignored, and a known one is honoured', async () => {
    await rest.start();
    const raw = await rest.connect();
    raw.send(get('/v1/keys/a', 'Expect: more\r\n'));
    expect((await raw.responses(1))[0]).toMatch(/^HTTP\/1\.1 200/);
    const head = 'Expect: 100-continue\r\nContent-Length: 1\r\n';
    raw.send(`PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\n${head}\r\n`);
    expect((await raw.responses(2))[1]).toBe('HTTP/1.1 100 Continue\r\n\r\n');
    raw.send('x');
    expect((await raw.responses(3))[2]).toContain('{"revision":8}');
    raw.send(get('/v1/keys/a', 'Connection: Upgrade\r\nUpgrade: websocket\r\n'));
    expect((await raw.responses(4))[3]).toMatch(/^HTTP\/1\.1 200/);
  });
});

describe('an upload', () => {
  const slow = 'PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nabc';

  it('that takes too long is ended with 408', async () => {
    await rest.start({ headTimeoutMs: 200, requestTimeoutMs: 200 });
    const raw = await rest.connect();
    raw.send(slow);
    const [response] = await raw.responses(1);
    expect(errorOf(response)).toEqual([408, 'REQUEST_TIMEOUT', 'not_committed']);
    await raw.closed();
    expect(rest.ran).toEqual([]);
  });

  it('that its client aborts releases its quota', async () => {
    await rest.start({ uploadBytesMax: 8 });
    const raw = await rest.connect();
    raw.send(slow);
    await until(() => rest.credentials.length === 1);
    raw.socket.destroy();
    // The quota was released, so 8 bytes fit again.
    await until(
      async () => (await requestUrl(rest.url('/v1/keys/b'), 'PUT', eight)).status === 200,
    );
    expect(rest.ran).toHaveLength(1);
    expect(rest.logged).toEqual([]);
  });

  it('for a cluster change is cancelled when its client disconnects', async () => {
    await rest.start();
    rest.calls.hold();
    const raw = await rest.connect();
    raw.send('DELETE /v1/cluster/members/r1 HTTP/1.1\r\nhost: x\r\n\r\n');
    await rest.calls.held();
    const signal = rest.calls.adminSignals.at(-1);
    expect(signal?.aborted).toBe(false);
    raw.socket.destroy();
    await until(() => signal?.aborted === true);
    rest.calls.release();
  });

  const eight = { body: '12345678' };

  it('over the upload quota is rejected', async () => {
    await rest.start({ uploadBytesMax: 7 });
    const raw = await rest.connect();
    raw.send('PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n12345678');
    // Retry until the first upload's eight bytes have arrived.
    let response = await requestUrl(rest.url('/v1/keys/b'), 'PUT', eight);
    while (response.status === 200)
      response = await requestUrl(rest.url('/v1/keys/b'), 'PUT', eight);
    expect([response.status, response.json]).toMatchObject([429, { code: 'RESOURCE_EXHAUSTED' }]);
    expect(response.headers.get('retry-after')).toBe('1');
  });

  it('is charged for per-chunk overhead, however small the chunks', async () => {
    await rest.start({ uploadBytesMax: 64 * 1024 });
    const raw = await rest.connect();
    const head = 'PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n';
    raw.send(head + '1\r\nx\r\n'.repeat(1_000));
    const [response] = await raw.responses(1);
    expect(errorOf(response)).toEqual([429, 'RESOURCE_EXHAUSTED', 'not_committed']);
  });
});

describe('a call', () => {
  it.each([
    [[], {}, 3_900, 4_000],
    [['cashe-timeout-ms', '1000'], {}, 900, 980],
    [[], '?timeout=1000', 900, 980],
    [['cashe-timeout-ms', '90000'], {}, 59_900, 60_000],
    [['cashe-timeout-ms', '1'], {}, -100, 1],
  ])('with %j %j has %d to %d ms', async (header, query, least, most) => {
    await rest.start();
    // The clock stands still, so that a stall uses up none of the call's time.
    const nowMs = Math.ceil(performance.now());
    using _clock = jest.spyOn(performance, 'now').mockReturnValue(nowMs);
    const [name, value = ''] = header;
    const headers: Record<string, string> = name === undefined ? {} : { [name]: value };
    const path = `/v1/keys/a${typeof query === 'string' ? query : ''}`;
    expect((await requestUrl(rest.url(path), 'GET', { headers })).status).toBe(200);
    const { remainingMs = Number.NaN } = rest.ran[0] ?? {};
    expect(remainingMs >= least && remainingMs <= most).toBe(true);
  });

  it('with two deadlines is rejected', async () => {
    await rest.start();
    const headers = { 'cashe-timeout-ms': '5' };
    const response = await requestUrl(rest.url('/v1/keys/a?timeout=5'), 'GET', { headers });
    expect(response.json).toMatchObject({ code: 'INVALID_ARGUMENT' });
  });

  it('is cancelled when its client disconnects', async () => {
    await rest.start();
    const cancelled = gate();
    rest.run = async (ops, { onCancelled }) => {
      onCancelled(cancelled.open);
      await cancelled.passed;
      return ops.map(() => failed('ABORTED'));
    };
    const raw = await rest.connect();
    raw.send(get('/v1/keys/a'));
    await until(() => rest.ran.length === 1);
    raw.socket.destroy();
    await cancelled.passed;
    await until(() => rest.dispatcher.openCount === 0);
  });

  it('over the in-flight call limit is rejected', async () => {
    await rest.start();
    rest.unaryCallsMax = 0;
    const response = await requestUrl(rest.url('/v1/keys/a'), 'GET');
    expect([response.status, response.json]).toMatchObject([429, { code: 'RESOURCE_EXHAUSTED' }]);
    expect(rest.ran).toEqual([]);
  });

  it('that fails authentication is rejected before its body is read', async () => {
    await rest.start();
    const message = 'the token is not known';
    rest.principal = { code: 'UNAUTHENTICATED', outcome: 'notCommitted', message };
    const raw = await rest.connect();
    const head = 'Host: x\r\nAuthorization: Bearer t\r\nContent-Length: 100';
    raw.send(`PUT /v1/keys/a HTTP/1.1\r\n${head}\r\n\r\n`);
    const [response] = await raw.responses(1);
    expect(errorOf(response)).toEqual([401, 'UNAUTHENTICATED', 'not_committed']);
    expect(response).toMatch(/www-authenticate: Bearer/i);
    expect(rest.credentials[0]).toMatchObject({
      authorization: 'Bearer t',
      from: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
    });
  });

  it.each([
    [failed('DEADLINE_EXCEEDED'), 504, 'DEADLINE_EXCEEDED', 'not_committed'],
    [failed('UNKNOWN_OUTCOME', 'unknown'), 500, 'UNKNOWN_OUTCOME', 'unknown'],
    [failed('ABORTED', 'unknown'), 409, 'ABORTED', 'unknown'],
    [failed('PERMISSION_DENIED'), 403, 'PERMISSION_DENIED', 'not_committed'],
    [failed('RESOURCE_EXHAUSTED'), 429, 'RESOURCE_EXHAUSTED', 'not_committed'],
    [failed('UNAVAILABLE'), 503, 'UNAVAILABLE', 'not_committed'],
    [failed('CLOSED'), 503, 'UNAVAILABLE', 'not_committed'],
    [failed('CLUSTER_MISMATCH'), 409, 'CLUSTER_MISMATCH', 'not_committed'],
    [failed('TOO_LARGE'), 413, 'TOO_LARGE', 'not_committed'],
  ])('that fails with %j', async (outcome, status, code, text) => {
    await rest.start();
    rest.run = async () => [outcome];
    const response = await requestUrl(rest.url('/v1/keys/a'), 'DELETE');
    expect([response.status, response.json]).toEqual([
      status,
      { code, message: 'as the test says', details: {} },
    ]);
    expect(response.headers.get('cashe-outcome')).toBe(text);
  });

  it('that throws unexpectedly is logged and is INTERNAL, outcome unknown', async () => {
    await rest.start();
    rest.run = () => Promise.reject(new Error('secret'));
    const response = await requestUrl(rest.url('/v1/keys/a'), 'DELETE');
    expect([response.status, response.json]).toMatchObject([500, { code: 'INTERNAL' }]);
    expect(response.headers.get('cashe-outcome')).toBe('unknown');
    expect(response.text).not.toContain('secret');
    expect(rest.logged).toEqual(['a request failed unexpectedly']);
  });
});

describe('a port that stops', () => {
  it('completes in-flight requests, rejects later ones, and closes', async () => {
    await rest.start();
    const idle = await rest.connect();
    idle.send(get('/v1/keys/a'));
    await idle.responses(1);
    const held = gate();
    rest.run = async (ops) => {
      await held.passed;
      return ops.map(outcomeOf);
    };
    const raw = await rest.connect();
    raw.send(get('/v1/keys/a'));
    await until(() => rest.ran.length === 2);
    rest.server.stopAccepting();
    await idle.closed();
    held.open();
    const [response] = await raw.responses(1);
    expect(response).toMatch(/^HTTP\/1\.1 200 .*connection: close/is);
    await raw.closed();
    await rest.server.close();
  });

  it('fails the remaining calls with an unknown outcome', async () => {
    await rest.start();
    rest.run = () => new Promise(() => undefined);
    const raw = await rest.connect();
    raw.send(put('/v1/keys/a', 'x'));
    await until(() => rest.dispatcher.openCount === 1);
    const message = 'this node stopped before the call completed';
    rest.dispatcher.endAll({ code: 'UNAVAILABLE', outcome: 'unknown', message });
    expect(errorOf((await raw.responses(1))[0])).toEqual([503, 'UNAVAILABLE', 'unknown']);
    expect(rest.dispatcher.openCount).toBe(0);
  });

  it('closes connections that would otherwise stay open', async () => {
    await rest.start({ flushMs: 50 });
    rest.run = () => new Promise(() => undefined);
    const raw = await rest.connect();
    raw.send(get('/v1/keys/a'));
    await until(() => rest.ran.length === 1);
    await rest.server.close();
    await raw.closed();
  });
});

/** Polls the condition once per event-loop iteration. */
async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setImmediate(resolve));
}
