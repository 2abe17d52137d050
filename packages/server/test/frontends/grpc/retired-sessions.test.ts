import { Code } from '@cashe/codec';
import { status } from '@grpc/grpc-js';
import { afterEach, expect, it, jest } from '@jest/globals';
import { SessionService } from '../../../src/frontends/grpc/session-service.js';
import { ApiFixture, until } from '../../support/api-fixture.js';
import { SessionClient } from '../../support/session-client.js';

let fixture: ApiFixture;

afterEach(() => {
  fixture.close();
  jest.restoreAllMocks();
});

it('serves a slow session beyond its maximum age, but not beyond a revocation', async () => {
  const serve = jest.spyOn(SessionService.prototype, 'serve');
  fixture = await ApiFixture.start();
  const { calls } = fixture;
  const client = new SessionClient(fixture);
  await client.greet();
  const [service] = serve.mock.contexts;
  const [{ session: connection }] = serve.mock.lastCall;

  calls.unpausedClockMs = () => 0;
  calls.hold();
  client.write(1);
  await until(() => calls.writes.length === 1);
  calls.unpausedClockMs = () => 3_000;
  calls.release();
  await client.messages.next();

  service.retire(connection, false);
  client.write(2);
  expect(await client.messages.next()).toMatchObject({ code: Code.OK });

  service.retire(connection, true);
  client.write(3);
  await expect(client.messages.next()).rejects.toMatchObject({ code: status.UNAVAILABLE });
  expect(calls.writes).toHaveLength(2);
});
