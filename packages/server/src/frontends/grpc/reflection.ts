/**
 * Server reflection, v1 and v1alpha, from an index that gen.sh writes. @grpc/reflection would parse
 * all descriptors at run time, which either slows the start or stalls a node that is serving.
 */
import { Buffer } from 'node:buffer';
import { createRequestReader, createWriter, type WireWriter } from '@cashe/codec';
import { type PublicFile, publicFiles } from '@cashe/proto/reflection';
import { type Server, type ServerDuplexStream, status } from '@grpc/grpc-js';
import { streamOf } from '../../net/grpc-js/call-stream.js';
import { shareWrites } from '../../node-internals/shared-writes.js';
import { shown } from '../shared/failure.js';
import { rejectMalformed } from './library-requests.js';
import { servesOnly } from './received.js';
import { guardStreams, type StreamGuard } from './stream-guard.js';

/** gRPC paths of the reflection methods, which take streaming requests. */
export const reflectionPaths: readonly string[] = ['v1', 'v1alpha'].map(
  (version) => `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
);

/** Field numbers of ServerReflectionRequest. No file has extensions. */
const [HOST, BY_FILENAME, BY_SYMBOL, BY_EXTENSION, LIST_EXTENSIONS, LIST_SERVICES] = [
  1, 3, 4, 5, 6, 7,
];
/** Field numbers of ServerReflectionResponse. */
const [ORIGINAL_REQUEST, FILES, EXTENSIONS, SERVICES, ERROR] = [2, 4, 5, 6, 7];

interface Query {
  readonly bytes: Uint8Array;
  host: string;
  field: number | undefined;
  name: string;
}

export function addReflection(server: Server, guard: StreamGuard): void {
  const host = guardStreams(rejectMalformed(server), guard);
  // The serializer builds each response, so a client that does not read holds only its queries.
  const handle = (call: ServerDuplexStream<Query, Query>): void => {
    const stream = streamOf(call);
    if (stream !== undefined) shareWrites(call, stream);
    call.on('data', (query: Query) => call.write(query));
    call.on('end', () => call.end());
  };
  for (const path of reflectionPaths) {
    const info = {
      path,
      requestStream: true,
      responseStream: true,
      requestSerialize: servesOnly,
      responseDeserialize: servesOnly,
      requestDeserialize: decodeQuery,
      responseSerialize: encodeResponse,
    };
    host.addService({ info }, { info: handle });
  }
}

function decodeQuery(bytes: Uint8Array): Query {
  const query: Query = { bytes, host: '', field: undefined, name: '' };
  const reader = createRequestReader(bytes);
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const field = tag % 8 === 2 ? tag >>> 3 : 0;
    const isQuery = field >= BY_FILENAME && field <= LIST_SERVICES;
    if (isQuery) query.field = field;
    if (field === HOST) query.host = reader.string();
    else if (isQuery && field !== BY_EXTENSION) query.name = reader.string();
    else reader.skip(tag);
  }
  return query;
}

function encodeResponse(query: Query): Buffer {
  const writer = createWriter();
  writer.string(HOST, query.host);
  writer.bytesAlways(ORIGINAL_REQUEST, query.bytes);
  const file = publicFiles.find((one) => matches(one, query));
  if (file !== undefined && query.field === LIST_EXTENSIONS) writeExtensions(writer, query.name);
  else if (file !== undefined) writeFiles(writer, file);
  else if (query.field === LIST_SERVICES) writeServices(writer);
  else if (query.field === undefined) writeError(writer, status.UNIMPLEMENTED, 'unknown request');
  else writeError(writer, status.NOT_FOUND, `nothing was found for ${shown(query.name)}`);
  const { buffer, byteOffset, length } = writer.finish();
  return Buffer.from(buffer, byteOffset, length);
}

function matches(file: PublicFile, { field, name }: Query): boolean {
  if (field === BY_FILENAME) return name === file.name;
  if (field === LIST_EXTENSIONS) return file.messages.includes(name);
  return field === BY_SYMBOL && (file.messages.includes(name) || file.otherSymbols.includes(name));
}

/** Writes the file and all that it imports, directly or not. */
function writeFiles(writer: WireWriter, first: PublicFile): void {
  const files = new Set([first]);
  writer.begin(FILES);
  for (const { base64, imports } of files) {
    writer.bytes(1, Buffer.from(base64, 'base64'));
    for (const file of publicFiles) if (imports.includes(file.name)) files.add(file);
  }
  writer.end();
}

function writeExtensions(writer: WireWriter, message: string): void {
  writer.begin(EXTENSIONS);
  writer.string(1, message);
  writer.end();
}

function writeServices(writer: WireWriter): void {
  writer.begin(SERVICES);
  for (const name of publicFiles.flatMap(({ services }) => services)) {
    writer.begin(1);
    writer.string(1, name);
    writer.end();
  }
  writer.end();
}

function writeError(writer: WireWriter, code: status, message: string): void {
  writer.begin(ERROR);
  writer.uint(1, code);
  writer.string(2, message);
  writer.end();
}
