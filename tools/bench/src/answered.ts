import type { ServiceError } from '@grpc/grpc-js';

/** Wraps a callback-style unary gRPC call in a promise. */
export function answered<T>(
  start: (done: (error: ServiceError | null, answer?: T) => void) => unknown,
): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, answer) => {
      if (error === null) resolve(answer as T);
      else reject(error);
    });
  });
}
