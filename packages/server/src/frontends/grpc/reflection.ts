/** Server reflection, v1 and v1alpha, for the services of the client port. */
import { Buffer } from 'node:buffer';
import { createReader } from '@cashe/codec';
import { descriptorSetBase64 } from '@cashe/proto';
import type { Server } from '@grpc/grpc-js';
import type { EnumTypeDefinition } from '@grpc/proto-loader';
import { ReflectionService } from '@grpc/reflection';
import { rejectMalformed } from './library-requests.js';
import { guardStreams, type StreamGuard } from './stream-guard.js';

const services = ['cashe.v1.KV', 'cashe.v1.Cluster', 'grpc.health.v1.Health'];

/**
 * Passes the compiler's raw descriptors to the library. proto-loader's output drops the imports, so
 * clients could not resolve messages defined in other files.
 */
export function addReflection(server: Server, guard: StreamGuard): void {
  const all: EnumTypeDefinition = {
    // The type requires a format, but the library does not read it.
    format: 'Protocol Buffer 3 EnumDescriptorProto',
    type: {},
    fileDescriptorProtos: fileDescriptors(),
  };
  new ReflectionService({ all }, { services }).addToServer(
    guardStreams(rejectMalformed(server), guard),
  );
}

/** gRPC paths of the reflection methods, which take streaming requests. */
export const reflectionPaths: readonly string[] = ['v1', 'v1alpha'].map(
  (version) => `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
);

/** Protobuf tag of `file`, field 1 of FileDescriptorSet. */
const fileTag = 0x0a;

function fileDescriptors(): Buffer[] {
  const reader = createReader(Buffer.from(descriptorSetBase64, 'base64'));
  const files: Buffer[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === fileTag) files.push(Buffer.from(reader.view()));
    else reader.skip(tag);
  }
  return files;
}
