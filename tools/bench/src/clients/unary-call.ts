import type { ServiceError } from '@grpc/grpc-js';

/** Wraps a callback-style unary gRPC call in a promise. */
export function unaryCall<T>(
  start: (done: (error: ServiceError | null, response?: T) => void) => unknown,
): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, response) => {
      if (error === null) resolve(response as T);
      else reject(error);
    });
  });
}
