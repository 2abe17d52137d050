/**
 * The decoders of health and reflection throw on a malformed request, which grpc-js reports as
 * INTERNAL. This wrapper returns INVALID_ARGUMENT instead, as our own services do (received.ts).
 */
import type { ServiceDefinition, StatusObject, UntypedServiceImplementation } from '@grpc/grpc-js';
import { type Received, receive } from './received.js';
import { toStatus } from './status.js';
import type { ServiceHost } from './stream-guard.js';

/** Wraps `server` so that a library's handlers receive only requests that decoded successfully. */
export function rejectMalformed(server: ServiceHost): ServiceHost {
  return {
    addService: (definition, implementation) => {
      const receiving: Record<string, ServiceDefinition[string]> = {};
      const decoded: UntypedServiceImplementation = {};
      for (const [method, one] of Object.entries(definition)) {
        const { originalName = method, requestDeserialize, requestStream } = one;
        receiving[method] = {
          ...one,
          requestDeserialize: (bytes: Buffer) => receive(bytes, requestDeserialize),
        };
        const name = implementation[method] === undefined ? originalName : method;
        const handler = implementation[name]?.bind(implementation) as Handler | undefined;
        if (handler === undefined) continue;
        decoded[name] = requestStream ? decodedStream(handler) : decodedCall(handler);
      }
      server.addService(receiving, decoded);
    },
  };
}

type Callback = (error: StatusObject | null, response?: unknown) => void;
type Handler = (call: LibraryCall, callback?: Callback) => void;

/** The members of a grpc-js call object that this module uses. */
interface LibraryCall {
  request: unknown;
  on(event: string, listener: (...values: unknown[]) => void): unknown;
  emit(event: string, value: unknown): unknown;
  pause?(): unknown;
}

/** Only a unary call has a callback. */
function decodedCall(handler: Handler): Handler {
  return (call, callback) => {
    const received = call.request as Received<unknown>;
    if (!received.ok) {
      if (callback === undefined) call.emit('error', toStatus(received.failure));
      else callback(toStatus(received.failure));
      return;
    }
    call.request = received.value;
    handler(call, callback);
  };
}

function decodedStream(handler: Handler) {
  return (call: LibraryCall): void => {
    const on = call.on.bind(call);
    call.on = (event, listener) => {
      if (event !== 'data') return on(event, listener);
      return on('data', (frame) => {
        const received = frame as Received<unknown>;
        if (received.ok) {
          listener(received.value);
          return;
        }
        call.pause?.();
        call.emit('error', toStatus(received.failure));
      });
    };
    handler(call);
  };
}
