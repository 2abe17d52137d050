/**
 * A minimal etcd gRPC client with hand-written encoders. It uses the same protobuf library as
 * Cashe's generated client, so that client overhead is comparable.
 */
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import { Client } from '@grpc/grpc-js';
import { clientCredentialsOf } from '../common/certificates.js';
import { channelOptions, unaryCall } from './unary-call.js';

interface Put {
  readonly key: string;
  readonly value: Uint8Array;
}

interface EtcdStatus {
  readonly memberId: string;
  /** The leader's member id, or '0' if there is none. */
  readonly leaderId: string;
}

type Field = (reader: BinaryReader) => void;

export class EtcdClient {
  readonly #client: Client;

  constructor(endpoint: string, certsDir?: string) {
    this.#client = new Client(endpoint, clientCredentialsOf(certsDir), channelOptions);
  }

  set(key: string, value: Uint8Array): Promise<unknown> {
    return this.#call('/etcdserverpb.KV/Put', encodePut, () => undefined, { key, value });
  }

  /** A linearizable read, which is etcd's default. */
  get(key: string): Promise<Uint8Array | undefined> {
    return this.#call('/etcdserverpb.KV/Range', encodeKey, decodeRange, key);
  }

  status(): Promise<EtcdStatus> {
    const encodeNothing = (): Buffer => Buffer.alloc(0);
    return this.#call('/etcdserverpb.Maintenance/Status', encodeNothing, decodeStatus, undefined);
  }

  /** Discards the history of all keys, and resolves when this node's database is rid of it. */
  async compact(): Promise<void> {
    // The write gives a new revision, because each can be compacted only once.
    const put = { key: 'bench:compacted', value: new Uint8Array() };
    const revision = await this.#call('/etcdserverpb.KV/Put', encodePut, decodeRevision, put);
    await this.#call('/etcdserverpb.KV/Compact', encodeCompaction, () => undefined, revision);
  }

  close(): void {
    this.#client.close();
  }

  #call<Q, A>(
    method: string,
    encode: (request: Q) => Buffer,
    decode: (bytes: Uint8Array) => A,
    request: Q,
  ): Promise<A> {
    return unaryCall((done) =>
      this.#client.makeUnaryRequest(method, encode, decode, request, done),
    );
  }
}

export function encodePut({ key, value }: Put): Buffer {
  const writer = new BinaryWriter().uint32(10).string(key).uint32(18).bytes(value);
  return Buffer.from(writer.finish());
}

export function encodeKey(key: string): Buffer {
  return Buffer.from(new BinaryWriter().uint32(10).string(key).finish());
}

function encodeCompaction(revision: string): Buffer {
  const isPhysical = true;
  const writer = new BinaryWriter().uint32(8).int64(revision).uint32(16).bool(isPhysical);
  return Buffer.from(writer.finish());
}

/** The revision in the header of any response. */
function decodeRevision(bytes: Uint8Array): string {
  let revision = '0';
  const header: Field = (reader) => {
    readFields(reader.bytes(), new Map([[3, (inner) => (revision = String(inner.int64()))]]));
  };
  readFields(bytes, new Map([[1, header]]));
  return revision;
}

/** The value of the first key in a RangeResponse. */
function decodeRange(bytes: Uint8Array): Uint8Array | undefined {
  let value: Uint8Array | undefined;
  const keyValue: Field = (reader) => {
    value = new Uint8Array();
    readFields(reader.bytes(), new Map([[5, (inner) => (value = inner.bytes())]]));
  };
  readFields(bytes, new Map([[2, keyValue]]));
  return value;
}

function decodeStatus(bytes: Uint8Array): EtcdStatus {
  let memberId = '0';
  let leaderId = '0';
  const header: Field = (reader) => {
    readFields(reader.bytes(), new Map([[2, (inner) => (memberId = String(inner.uint64()))]]));
  };
  const leader: Field = (reader) => {
    leaderId = String(reader.uint64());
  };
  readFields(
    bytes,
    new Map([
      [1, header],
      [4, leader],
    ]),
  );
  return { memberId, leaderId };
}

/** Calls the matching reader for each field and skips the others. */
function readFields(bytes: Uint8Array, fields: ReadonlyMap<number, Field>): void {
  const reader = new BinaryReader(bytes);
  while (reader.pos < reader.len) {
    const [field, wireType] = reader.tag();
    const read = fields.get(field);
    if (read === undefined) reader.skip(wireType);
    else read(reader);
  }
}
