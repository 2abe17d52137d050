import { Client, credentials, status } from '@grpc/grpc-js';
import fc from 'fast-check';
import { reflectionPaths } from '../../../src/frontends/grpc/reflection.js';
import { ApiFixture, responseOf } from '../../support/api-fixture.js';

it('responds to any reflection request, or rejects it as malformed', async () => {
  const fixture = await ApiFixture.start();
  const client = fixture.track(new Client(fixture.address, credentials.createInsecure()));
  const content = fc.oneof(
    fc.uint8Array(),
    fc.constantFrom('', 'cashe.v1.KV').map((text) => Buffer.from(text)),
  );
  const property = fc.asyncProperty(fc.nat(8), content, async (field, bytes) => {
    const request = Buffer.of(field * 8 + 2, bytes.length, ...bytes);
    await responseOf<Buffer>((done) =>
      client.makeUnaryRequest(reflectionPaths[0], Buffer.from, Buffer.from, request, done),
    ).then(
      (response) => expect(response.includes(request)).toBe(true),
      ({ code }) => expect(code).toBe(status.INVALID_ARGUMENT),
    );
  });
  await fc.assert(property, { numRuns: 60 }).finally(() => fixture.close());
});
