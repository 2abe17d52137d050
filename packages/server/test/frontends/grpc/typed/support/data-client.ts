/** Calls data.proto through its generated stubs, with binary strings in the place of bytes. */
import { randomUUID } from 'node:crypto';
import { ExecuteRequest, KVService, type Reply } from '@cashe/proto';
import * as stubs from '@cashe/proto/data';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { responseOf } from '../../../../support/api-fixture.js';

/** The generated definitions, by names such as `Hashes/Get`. */
export const methods = new Map(
  Object.entries(stubs)
    .filter(([name]) => name.endsWith('Service'))
    .flatMap(([, service]) => Object.values(service))
    .map((method) => [method.path.replace('/cashe.v1.', ''), method]),
);

export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');

function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1');
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  if ('kind' in value) return plainReply(value as Reply);
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, plain(one)]));
}

function plainReply({ kind: { $case, value } }: Reply): unknown {
  if ($case === 'text') throw new Error(`${value} did not arrive as bytes`);
  if ($case === 'nil') return null;
  if ($case === 'integer') return Number.isSafeInteger(Number(value)) ? Number(value) : value;
  if ($case !== 'map') return plain($case === 'array' ? value.items : value);
  return Object.fromEntries(value.entries.map((entry) => plain([entry.key, entry.value])));
}

export class DataClient extends Client {
  constructor(address: string) {
    super(address, credentials.createInsecure());
  }

  call(name: string, request: object, metadata: Metadata = new Metadata()) {
    const message = Reflect.get(stubs, `${name.replace('/', '')}Request`).fromPartial(request);
    return this.#send(methods.get(name), message, metadata);
  }

  async execute(args: readonly unknown[], database: number = 0) {
    const binaryArgs = args.map((arg) => (Buffer.isBuffer(arg) ? arg : Buffer.from(`${arg}`)));
    const request = ExecuteRequest.create({ binaryArgs, database, binaryReplies: true });
    return (await this.#send(KVService.execute, request, new Metadata())).reply;
  }

  /** Follows the page tokens to the end. With `isRetried`, each call is sent twice. */
  async pages(name: string, request: object, isRetried: boolean = false) {
    const pages = [];
    let pageToken = '';
    do {
      if (pages.length > 1000) throw new Error(`the pages of ${name} do not end`);
      const metadata = new Metadata();
      const send = () => this.call(name, { ...request, pageToken }, metadata);
      if (isRetried) {
        metadata.set('idempotency-key', randomUUID());
        await Promise.allSettled([send()]);
      }
      const { nextPageToken = '', ...page } = await send();
      pages.push(page);
      pageToken = nextPageToken;
    } while (pageToken !== '');
    return pages;
  }

  #send({ path, requestSerialize, responseDeserialize }, request: object, metadata: Metadata) {
    return responseOf((done) =>
      this.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, metadata, done),
    ).then(plain);
  }
}
