import type { ChannelOptions, ServiceError } from '@grpc/grpc-js';

export const channelOptions: ChannelOptions = {
  'grpc.enable_http_proxy': 0,
  // With the shared pool, all clients of the process would use one connection.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.max_receive_message_length': -1,
  // The default of 64 KiB makes a large response wait for several round trips.
  'grpc-node.flow_control_window': 4 * 2 ** 20,
};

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
