import { once } from 'node:events';
import { connect } from 'node:http2';
import { Metadata } from '@grpc/grpc-js';
import { toStatus } from '../../../src/frontends/grpc/status.js';
import { errorTrailers } from '../../../src/net/error-info.js';
import { ApiFixture } from '../../support/api-fixture.js';
import { statusDetailsOf } from '../../support/error-info.js';

let fixture: ApiFixture;
beforeAll(async () => {
  fixture = await ApiFixture.start();
});
afterAll(() => fixture.close());

it.each([
  ['the fast path', 'Get', '0000000000', {}, 'INVALID_ARGUMENT', 'not_committed'],
  ['a missing message', 'Get', '', {}, 'UNIMPLEMENTED', 'unknown'],
  ['a handler', 'Execute', '0000000000', {}, 'INVALID_ARGUMENT', 'not_committed'],
  ['a stream', 'Watch', '0000000001ff', {}, 'INVALID_ARGUMENT', 'not_committed'],
  ['grpc-js itself', 'Execute', '', {}, 'UNIMPLEMENTED', 'unknown'],
  ['compression', 'Get', '', { 'grpc-encoding': 'br' }, 'UNIMPLEMENTED', 'not_committed'],
  ['bad gzip', 'Watch', '0100000001ff', { 'grpc-encoding': 'gzip' }, 'INTERNAL', 'not_committed'],
])('an error from %s has an ErrorInfo', async (_, method, body, headers, reason, outcome) => {
  const session = connect(`http://${fixture.address}`);
  const head = { ':method': 'POST', 'content-type': 'application/grpc', ...headers };
  const stream = session.request({ ...head, ':path': `/cashe.v1.KV/${method}` });
  const [trailers] = await once(stream.end(body, 'hex'), 'response');
  session.destroy();
  expect(trailers['cashe-reason']).toBe(reason);
  expect(statusDetailsOf(Metadata.fromHttp2Headers(trailers))).toEqual({
    code: Number(trailers['grpc-status']),
    message: decodeURI(trailers['grpc-message']),
    details: [
      {
        type: 'type.googleapis.com/google.rpc.ErrorInfo',
        info: { reason, domain: 'cashe', metadata: { code: reason, outcome } },
      },
    ],
  });
});

it('keeps the trailers of the longest message within the 8 KiB that clients accept', () => {
  const error = toStatus({ code: 'ABORTED', outcome: 'unknown', message: '語'.repeat(5000) });
  expect(JSON.stringify(errorTrailers(error)).length).toBeLessThan(7500);
});

it('escapes the control characters of a message, which tools print as they are', () => {
  const message = "unknown command '\0\x1b[2J\n'";
  const error = toStatus({ code: 'ABORTED', outcome: 'unknown', message });
  expect(error.details).toBe(String.raw`unknown command '\u0000\u001b[2J\u000a'`);
  expect(statusDetailsOf(error.metadata).message).toBe(error.details);
});
