/**
 * Server reflection, v1 and v1alpha, for the services of the client port. The library and the
 * descriptors load with the first call, because most nodes never get one.
 */
import { Buffer } from 'node:buffer';
import type {
  handleBidiStreamingCall,
  MethodDefinition,
  Server,
  ServerDuplexStream,
} from '@grpc/grpc-js';
import type { EnumTypeDefinition } from '@grpc/proto-loader';
import { rejectMalformed } from './library-requests.js';
import { servesOnly } from './received.js';
import { toInternalStatus } from './status.js';
import { guardStreams, type StreamGuard } from './stream-guard.js';

/** gRPC paths of the reflection methods, which take streaming requests. */
export const reflectionPaths: readonly string[] = ['v1', 'v1alpha'].map(
  (version) => `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
);

interface LibraryMethod extends MethodDefinition<unknown, unknown> {
  readonly handle: handleBidiStreamingCall<unknown, unknown>;
}

export function addReflection(server: Server, guard: StreamGuard): void {
  const host = guardStreams(rejectMalformed(server), guard);
  let loading: Promise<readonly LibraryMethod[]> | undefined;
  for (const path of reflectionPaths) {
    // grpc-js decodes no request until the library's handler reads from the call.
    let method: LibraryMethod;
    const info: MethodDefinition<unknown, unknown> = {
      path,
      requestStream: true,
      responseStream: true,
      requestSerialize: servesOnly,
      responseDeserialize: servesOnly,
      requestDeserialize: (bytes) => method.requestDeserialize(bytes),
      responseSerialize: (response) => method.responseSerialize(response),
    };
    const handle = (call: ServerDuplexStream<unknown, unknown>): void => {
      loading ??= loadMethods();
      loading
        .then((methods) => {
          method = methods.find((one) => one.path === path)!;
          if (call.writable) method.handle(call);
        })
        .catch((error: unknown) => call.emit('error', toInternalStatus(error)));
    };
    host.addService({ info }, { info: handle });
  }
}

/**
 * Passes the compiler's raw descriptors to the library. proto-loader's output drops the comments
 * and the imports, so clients could not resolve messages defined in other files.
 */
async function loadMethods(): Promise<readonly LibraryMethod[]> {
  const { ReflectionService } = await import('@grpc/reflection');
  const { publicFilesBase64 } = await import('@cashe/proto/reflection');
  const all: EnumTypeDefinition = {
    // The type requires a format, but the library does not read it.
    format: 'Protocol Buffer 3 EnumDescriptorProto',
    type: {},
    fileDescriptorProtos: publicFilesBase64.map((file) => Buffer.from(file, 'base64')),
  };
  const methods: LibraryMethod[] = [];
  new ReflectionService({ all }).addToServer({
    addService: (definition, implementation) => {
      for (const [name, method] of Object.entries(definition)) {
        methods.push({ ...method, handle: implementation[name] as LibraryMethod['handle'] });
      }
    },
  });
  return methods;
}
