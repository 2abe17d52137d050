import { isUtf8 } from 'node:buffer';
import { createReader } from '@cashe/codec';
import { Client, credentials, status } from '@grpc/grpc-js';
import fc from 'fast-check';
import { reflectionPaths } from '../../../src/frontends/grpc/reflection.js';
import { ApiFixture, responseOf } from '../../support/api-fixture.js';

/** The fields of ServerReflectionRequest that must be UTF-8. */
const STRING_FIELDS = [1, 3, 4, 6, 7];

it('responds to every well-formed reflection request, and rejects the others', async () => {
  const fixture = await ApiFixture.start();
  const client = fixture.track(new Client(fixture.address, credentials.createInsecure()));
  const content = fc.oneof(
    fc.uint8Array(),
    fc.constantFrom('', 'cashe.v1.KV').map((text) => Buffer.from(text)),
  );
  const property = fc.asyncProperty(fc.nat(8), content, async (field, bytes) => {
    const request = Buffer.of(field * 8 + 2, bytes.length, ...bytes);
    const outcome = await responseOf<Buffer>((done) =>
      client.makeUnaryRequest(reflectionPaths[0], Buffer.from, Buffer.from, request, done),
    ).then(
      (response) => ({ echoesRequest: response.includes(request) }),
      ({ code }) => ({ code }),
    );
    const isMalformed = field === 0 || (STRING_FIELDS.includes(field) && !isUtf8(bytes));
    expect(outcome).toEqual(
      isMalformed ? { code: status.INVALID_ARGUMENT } : { echoesRequest: true },
    );
  });
  await fc.assert(property, { numRuns: 60 }).finally(() => fixture.close());
});

it('finds exactly the declared symbols, and lists no extensions for a message', async () => {
  const fixture = await ApiFixture.start();
  const client = fixture.track(new Client(fixture.address, credentials.createInsecure()));
  /** The number of the response's field that follows the echo of the request. */
  const kindOf = async (field: number, name: string): Promise<number> => {
    const request = Buffer.of(field * 8 + 2, name.length, ...Buffer.from(name));
    const response = await responseOf<Buffer>((done) =>
      client.makeUnaryRequest(reflectionPaths[0], Buffer.from, Buffer.from, request, done),
    );
    const reader = createReader(response);
    reader.skip(reader.next());
    return reader.next() >> 3;
  };
  const [file, extensions, error] = [4, 5, 7];
  const expected = [
    ['KV', file, error],
    ['KV.Get', file, error],
    ['KV.Gone', error, error],
    ['GetRequest', file, extensions],
    ['GetRequest.key', file, error],
    ['GetRequest.key.', error, error],
    ['GetRequest.gone', error, error],
    ['Op.kind', file, error],
    ['ChangeKind', file, error],
    ['CHANGE_KIND_SET', file, error],
    ['Gone', error, error],
  ];
  const found = expected.map(async ([name]) => [
    name,
    await kindOf(4, `cashe.v1.${name}`),
    await kindOf(6, `cashe.v1.${name}`),
  ]);
  expect(await Promise.all(found).finally(() => fixture.close())).toEqual(expected);
});
